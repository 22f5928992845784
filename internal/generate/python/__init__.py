"""The runtime of generated Python clients. python.go joins these modules into one file.

They therefore share one namespace, with each other and with the classes of the user's objects.
A top-level name starts with an underscore, and a capitalized built-in may be used only if
python.go reserves it.
"""
