/**
 * Checks that Node.js is new enough. This module imports nothing, so it also runs on versions that cannot load the
 * other modules.
 */
const [major, minor] = process.versions.node.split('.').map(Number) as [number, number]

/** The error message for the user, or undefined if this version of Node.js is supported. */
export const nodeProblem: string | undefined = major > 24 || (major === 24 && minor >= 6)
  ? undefined
  : `RingMQ needs Node 24.6 or newer; \`npm install node\` brings one (this is ${process.version})`
