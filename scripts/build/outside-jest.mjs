/**
 * Lets Node.js itself load some packages for the CommonJS build. Jest cannot load @exodus/bytes, jose and
 * openid-client, which are only ES modules, and its fake timers would stop piscina.
 */
const packages = ['@exodus/bytes/encoding-lite.js', 'jose', 'openid-client', 'piscina']

const loader = name => `
const { createRequire } = require('node:vm').runInThisContext('process').getBuiltinModule('node:module')
module.exports = createRequire(__filename)('${name}')
`

/** Output options for Rolldown. */
export const outsideJest = {
  paths: Object.fromEntries(packages.map(name => [name, `./${name}.cjs`])),
  plugins: [{
    name: 'outside-jest',
    generateBundle () {
      for (const name of packages) this.emitFile({ type: 'asset', fileName: `cjs/${name}.cjs`, source: loader(name) })
    }
  }]
}
