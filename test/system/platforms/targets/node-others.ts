import { nodeTarget } from '../node-version.ts'

export const target = nodeTarget('a recent Node.js 22, and early versions of 23, 25 and 26', [
  '22.24.0',
  '23.8.0',
  '25.0.0',
  '26.1.0'
])
