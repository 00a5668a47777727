/** The function that runtime/threads/offload.ts calls to scan a segment on another thread. */
import { RealDisk } from '../disk/real-disk.ts'
import { scanFile, type ScanRequest, type ScanResult } from '../log/recovery/scan.ts'

export async function scan (request: ScanRequest): Promise<ScanResult> {
  return await scanFile(new RealDisk(), request)
}
