"""The client of syncsh, with typed classes for the built-in objects.

For your own objects, run "syncsh generate py --runtime import -o objects.py".
"""

from ._builtins import *
from ._runtime.public import *
