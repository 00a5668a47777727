/**
 * Preloaded into a broker, it imitates a firewall that rejects. A proxy cannot, because it learns who connects only
 * after it has accepted. The file FIREWALL_RULES maps each rejected port to a closed one, which the kernel refuses.
 */
const { existsSync, readFileSync } = require('node:fs')
const { syncBuiltinESMExports } = require('node:module')
const net = require('node:net')

const { connect } = net
const path = process.env.FIREWALL_RULES
net.connect = (options, ...rest) => {
  const port = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8'))[options.port] : undefined
  return connect(port === undefined ? options : { ...options, port }, ...rest)
}
syncBuiltinESMExports()
