// The version of the package.

export const version: string = "0.0.0"; // set when the package is built

/** Throws if this package is older than a generated file requires. */
export function requireVersion(major: number, minor: number) {
  const [ownMajor = 0, ownMinor = 0] = version.split(".").map(Number);
  if (ownMajor < major || (ownMajor === major && ownMinor < minor)) {
    throw new Error(
      `the generated client requires the package syncsh ${major}.${minor} or later, but ${version} is installed`,
    );
  }
}
