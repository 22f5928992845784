// The classes of the built-in objects. They are generated from their scripts when the package is built.
export {};
