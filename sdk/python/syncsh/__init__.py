"""The client of syncsh, with typed classes for the built-in objects.

For your own objects, run "syncsh generate py --runtime import -o objects.py".
"""

from . import _hidden

if _generated := _hidden.find_generated_client():
    _hidden.load_as_package(_generated)
else:
    from ._builtins import *
    from ._runtime.public import *
