/**
 * Checks that Node.js is new enough. This module imports nothing, so it also runs on versions that cannot load the
 * other modules.
 */
const [major, minor] = process.versions.node.split('.').map(Number) as [number, number]
const advice = `\`npm install node\` brings one (this is ${process.version})`

/** An error message if Node is too old. Node added Zstandard in 22.15 and 23.8. */
export const nodeProblem: string | undefined = major > 23 || (major >= 22 && minor >= (major === 22 ? 15 : 8))
  ? undefined
  : `RingMQ needs Node ${major === 23 ? '23.8' : '22.15'} or newer; ${advice}`

const otherRuntime = ['Bun', 'Deno'].find(name => name.toLowerCase() in process.versions)

/** Why this runtime cannot run a broker, or undefined if it can. */
export const brokerRuntimeProblem: string | undefined = otherRuntime &&
  `RingMQ's broker needs Node.js, because it uses parts of Node's threads and sockets that ${otherRuntime} lacks; ` +
    `start it with Node.js, and connect to it from ${otherRuntime}`
