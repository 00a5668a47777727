/** The store of `--s3`: SeaweedFS behind a proxy that lets some requests fail or repeat. */
import { seededRandom } from '../../../src/base/prng.ts'
import { quickFaults, S3Proxy } from '../../backup/s3-proxy.ts'
import { startSeaweed } from '../../backup/seaweed.ts'
import type { StoreAccess } from './operator.ts'
import type { Report } from './report.ts'

const requestsPerFault = 20

export async function startUnreliableS3 (seed: number, report: Report): Promise<StoreAccess & AsyncDisposable> {
  const seaweed = await startSeaweed()
  const proxy = await S3Proxy.start(seaweed.port)
  const random = seededRandom(seed)
  proxy.fault = () => {
    const fault = quickFaults.at(random.uint32() % (requestsPerFault * quickFaults.length))
    report.add({ 'S3 requests': 1, 'S3 requests disturbed': Number(fault !== undefined) })
    return fault
  }
  return {
    url: seaweed.url,
    env: { ...seaweed.env, AWS_ENDPOINT_URL: proxy.endpoint },
    async [Symbol.asyncDispose] () {
      proxy.close()
      await seaweed.close()
    }
  }
}
