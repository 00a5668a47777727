/** A worker of node:cluster that tries to take a data folder and a port, and reports both results. */
import { cryptoRandom } from '../../../src/base/prng.ts'
import { DataDirectory } from '../../../src/storage/disk/data-directory.ts'
import { errorCode } from '../../../src/storage/disk/disk.ts'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { Listener } from '../../../src/net/listener.ts'

const { FOLDER: path, PORT: port } = process.env
process.send!({
  folder: await DataDirectory.open({ path: path!, disk: new RealDisk(), random: cryptoRandom, lock: true })
    .then(() => 'locked', (error: Error) => error.name),
  port: await Listener.listen({ host: '127.0.0.1', port: Number(port), reusePort: false, accept () {}, onError () {} })
    .then(listener => listener.port, errorCode)
})
