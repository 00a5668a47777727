/**
 * A preload that makes Node.js on Linux behave like other systems. The variable IMITATE lists the rules:
 *
 *   darwin, win32   RingMQ sees this platform, and neither /proc nor /sys. Other packages still see Linux. win32 also
 *                   has named pipes instead of socket files, passes only TCP sockets to a child, and syncs no folder.
 *   open-files      An open file cannot be replaced, nor its folder moved, as on Windows and SMB.
 *   no-sockets      The file system holds no socket files, like exFAT and SMB.
 */
const childProcess = require('node:child_process')
const fs = require('node:fs')
const net = require('node:net')
const { resolve } = require('node:path')

const rules = new Set(process.env.IMITATE?.split(','))
const { readdirSync, readlinkSync } = fs
const failure = (code, what) => Object.assign(new Error(`${code}: ${what}`), { code })

/** Makes each form of a function of node:fs fail with the code whenever `applies` accepts its arguments. */
function refuse (name, code, applies) {
  const [later, now, promised] = [fs[name], fs[`${name}Sync`], fs.promises[name]]
  const error = ([path]) => failure(code, `${name} ${path}`)
  fs[name] = (...args) => applies(...args) ? process.nextTick(args.at(-1), error(args)) : later(...args)
  fs.promises[name] = (...args) => applies(...args) ? Promise.reject(error(args)) : promised(...args)
  fs[`${name}Sync`] = (...args) => {
    if (applies(...args)) throw error(args)
    return now(...args)
  }
}

const openPaths = () => readdirSync('/proc/self/fd').flatMap(fd => {
  try {
    return readlinkSync(`/proc/self/fd/${fd}`)
  } catch {
    return []
  }
})

const platform = ['darwin', 'win32'].find(name => rules.has(name))
if (platform !== undefined) {
  Object.defineProperty(process, 'platform', {
    get: () => /node:|node_modules\/(?!ringmq\/)/.test(new Error().stack.split('\n')[2]) ? 'linux' : platform
  })
  for (const name of ['open', 'readFile', 'readlink', 'readdir', 'stat']) {
    refuse(name, 'ENOENT', path => /^\/(proc|sys)\//.test(path))
  }
}
if (platform === 'win32') {
  // RingMQ opens a folder only to sync it.
  refuse('open', 'EPERM', path => fs.existsSync(`${path}/.`))
  const { fork } = childProcess
  childProcess.fork = (...args) => {
    const child = fork(...args)
    const { send } = child
    child.send = (message, socket, done) =>
      socket instanceof net.Socket && socket.localPort === undefined
        ? done(failure('ENOTSUP', 'write'))
        : send.call(child, message, socket, done)
    return child
  }
}
if (rules.has('open-files')) {
  const isInUse = (from, to) => openPaths().some(path => path === resolve(to) || path.startsWith(`${resolve(from)}/`))
  refuse('rename', 'EPERM', isInUse)
}

function listenError (path) {
  if (platform === 'win32') return 'EACCES'
  if (platform === 'darwin' && (path[0] === '\0' || Buffer.byteLength(path) > 103)) return 'EINVAL'
  return rules.has('no-sockets') && path[0] !== '\0' ? 'EPERM' : undefined
}

const { listen } = net.Server.prototype
net.Server.prototype.listen = function (options, ...rest) {
  const { path } = options
  if (path?.startsWith('\\\\.\\pipe\\')) return listen.call(this, { ...options, path: `\0${path}` }, ...rest)
  const code = path && listenError(path)
  if (code === undefined) return listen.call(this, options, ...rest)
  process.nextTick(() => this.emit('error', failure(code, `listen ${path}`)))
  return this
}
require('node:module').syncBuiltinESMExports()
