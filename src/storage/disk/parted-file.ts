/**
 * Files that are too large to be in memory as a whole. They are a sequence of parts, each framed like a checked file,
 * and end with an empty part. The file is open only for one part at a time, because brief descriptors are few.
 */
import { checkedContent, checkedParts, headerBytes, readAt, syncFile, writeAt } from './checked-file.ts'
import { briefly, type Disk, withFile } from './disk.ts'

/** The format version of each part. A file of a lower version is an ordinary checked file, and so a single part. */
const partedVersion = 2

export interface ReadPart {
  readonly bytes: Uint8Array
  /** Reads the next part, or resolves to undefined if that is damaged. The last part has none. */
  readonly next?: () => Promise<ReadPart | undefined>
}

/** Writes a part, and returns the position of the next. The last part also syncs the file. */
export async function writePart (
  disk: Disk,
  path: string,
  position: number,
  bytes: Uint8Array,
  isLast: boolean
): Promise<number> {
  return await withFile(await disk.open(path, 'write', briefly), async file => {
    const contents = isLast ? [bytes, new Uint8Array(0)] : [bytes]
    await writeAt(file, contents.flatMap(content => checkedParts(partedVersion, content)), position, false)
    if (isLast) await syncFile(file)
    return position + headerBytes + bytes.length
  })
}

/** Returns undefined if the part is damaged. @throws ENOENT */
export async function readPart (disk: Disk, path: string, position = 0): Promise<ReadPart | undefined> {
  return await withFile(await disk.open(path, 'read', briefly), async file => {
    const header = Buffer.alloc(headerBytes)
    await readAt(file, header, position)
    const [isParted, length] = [header.readUInt32BE(4) === partedVersion, headerBytes + header.readUInt32BE(8)]
    // The next header is read too, because it tells whether this part is the last.
    const wanted = length + (isParted ? headerBytes : 0)
    if (position + wanted > (await file.stat()).size || (position > 0 && !isParted)) return undefined
    const frames = new Uint8Array(wanted)
    await readAt(file, frames, position)
    const bytes = checkedContent(frames, partedVersion)
    if (bytes === undefined) return undefined
    if (!isParted || checkedContent(frames.subarray(length), partedVersion) !== undefined) return { bytes }
    return { bytes, next: async () => await readPart(disk, path, position + length) }
  })
}
