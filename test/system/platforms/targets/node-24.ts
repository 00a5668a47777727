import { nodeTarget } from '../node-version.ts'

export const target = nodeTarget('the first Node.js 24 and a recent one', ['24.0.0', '24.24.0'])
