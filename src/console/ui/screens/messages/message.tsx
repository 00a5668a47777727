/** The panel that shows one message in full. */
import type { VNode } from 'preact'
import { Opener } from '../../components/action.tsx'
import { Facts } from '../../components/basics.tsx'
import { BytesView, Headers, isWhole, loadedBytesMax } from '../../components/bytes.tsx'
import { Command } from '../../components/code.tsx'
import { Drawer } from '../../components/dialog.tsx'
import { Loaded } from '../../components/page.tsx'
import { useAddress } from '../../state/address.ts'
import { api } from '../../state/api.ts'
import { usePolled } from '../../state/polling.ts'
import { dateTime } from '../../text/format.ts'
import { Resend } from './produce.tsx'

/** A side panel that shows one message. `position` is its partition and offset, such as `0-17`. */
export function MessageDrawer ({ topic, position }: { topic: string, position: string }): VNode {
  const address = useAddress()
  const [partition = 0, offset = 0] = position.split('-').map(Number)
  const query = { isolation: 'uncommitted' in address.query ? 'read-uncommitted' as const : undefined }
  const call = api('GET /topics/:topic/partitions/:partition/messages/:offset', {
    topic,
    partition,
    offset,
    query: { ...query, truncate: loadedBytesMax }
  })
  const loaded = usePolled(call, { isConstant: true })
  const download = (part: 'key' | 'value') =>
    api('GET /topics/:topic/partitions/:partition/messages/:offset/:part', { topic, partition, offset, part, query })
  const footer = loaded.data && (isWhole(loaded.data)
    ? <Opener icon='redo' dialog={<Resend topic={topic} message={loaded.data} />}>Resend</Opener>
    : <p class='muted'>This message is too large to resend here.</p>)
  return <Drawer title={`Message ${offset} of partition ${partition}`} parameter='message' footer={footer}>
    <Loaded from={loaded}>
      {message =>
        <>
          <Facts facts={{ Topic: topic, Partition: partition, Offset: offset, Time: dateTime(message.timestamp) }} />
          <BytesView label='Value' bytes={message.value} download={download('value')} />
          <BytesView label='Key' bytes={message.key} download={download('key')} />
          <Headers headers={message.headers} />
          <details>
            <summary>As a curl command</summary>
            <Command call={call} />
          </details>
        </>}
    </Loaded>
  </Drawer>
}
