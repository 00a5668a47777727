/**
 * The dialog that saves the messages of the current search in a file. The page fetches the file itself, because a
 * browser's download could say neither why it has failed nor what it lacks.
 */
import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { ExportSummary } from '../../../api/schemas/messages.ts'
import { Button, Notice, Segments } from '../../components/basics.tsx'
import { Command } from '../../components/code.tsx'
import { announce, closeDialog, Dialog } from '../../components/dialog.tsx'
import { Failure, Gaps } from '../../components/page.tsx'
import { useAddress } from '../../state/address.ts'
import { api } from '../../state/api.ts'
import { Problem } from '../../state/request.ts'
import { type Call, urlOf } from '../../text/command.ts'
import { bytes, plural } from '../../text/format.ts'
import { rangeOf } from './selection.ts'

type Saved = Exclude<ExportSummary, { problem: unknown }>

const summaryBytesMax = 64 * 1024
/** How long a browser may take to begin the download of a file in the page's memory. */
const savingMs = 60_000

export function Export ({ topic }: { topic: string }): VNode {
  const [format, setFormat] = useState<'ndjson' | 'csv'>('ndjson')
  const [limit, setLimit] = useState<'1000' | '100000' | 'all'>('all')
  const [{ received, saved, problem }, setState] = useState<{ received?: number, saved?: Saved, problem?: Problem }>({})
  const [controller] = useState(() => new AbortController())
  useEffect(() => () => controller.abort(), [])
  const query = { ...rangeOf(useAddress().query), format, limit: limit === 'all' ? undefined : Number(limit) }
  const route = 'GET /topics/:topic/messages/export'

  const download = async (): Promise<void> => {
    setState({ received: 0 })
    try {
      const call = api(route, { topic, query: { ...query, undecoded: 'skip', summary: true } })
      const [file, saved] = await fetchFile(call, controller.signal, received => setState({ received }))
      const link = Object.assign(document.createElement('a'), {
        href: URL.createObjectURL(file),
        download: `${topic}.${format}`
      })
      link.click()
      setTimeout(() => URL.revokeObjectURL(link.href), savingMs)
      if (saved.incomplete.length > 0) return setState({ saved })
      announce(describe(saved))
      closeDialog()
    } catch (error) {
      setState({ problem: Problem.from(error) })
    }
  }

  return <Dialog title='Export messages'>
    <div class='body'>
      <p>The file contains the messages that match the current search, in its order.</p>
      <div class='actions'>
        <Segments label='Format' value={format} onChange={setFormat} options={{ ndjson: 'NDJSON', csv: 'CSV' }} />
        <Segments
          label='Messages'
          value={limit}
          onChange={setLimit}
          options={{ 1000: 'First 1,000', 100000: 'First 100,000', all: 'All' }} />
      </div>
      <Command call={api(route, { topic, query })} />
    </div>
    <footer>
      {received !== undefined &&
        <Notice tone='info' title='Keep this dialog open.'>{bytes(received)} have arrived.</Notice>}
      {saved && <Notice tone='info'>{describe(saved)}</Notice>}
      <Gaps gaps={saved?.incomplete} />
      {problem && <Failure problem={problem} />}
      <Button kind='primary' disabled={received !== undefined} onClick={download}>Download</Button>
    </footer>
  </Dialog>
}

const describe = ({ messages, done }: Saved): string =>
  `The file has ${plural(messages, 'message')}.${done ? '' : ' More may match, so choose “All” to get them too.'}`

/** Returns the file without its last line, and the summary in that line. @throws Problem */
async function fetchFile (
  call: Call,
  signal: AbortSignal,
  onProgress: (bytes: number) => void
): Promise<[Blob, Saved]> {
  let [received, file] = [0, new Blob()]
  const counter = new TransformStream<Uint8Array>({
    transform (chunk, stream) {
      onProgress(received += chunk.length)
      stream.enqueue(chunk)
    }
  })
  let summary: ExportSummary
  try {
    const response = await fetch(urlOf(call), { headers: { 'x-requested-with': 'fetch' }, signal })
    if (response.ok) {
      file = await new Response(response.body!.pipeThrough(counter), response).blob()
      const end = new Uint8Array(await file.slice(-summaryBytesMax).arrayBuffer())
      const line = end.subarray(end.lastIndexOf(0x0a) + 1)
      summary = JSON.parse(new TextDecoder().decode(line))
      file = file.slice(0, -line.length, file.type)
    } else summary = { problem: await response.json() }
  } catch {
    throw new Problem(0, 'The connection was lost, or the browser has no room for the file. Try again, or use curl.')
  }
  if ('problem' in summary) throw new Problem(summary.problem.status, summary.problem.detail)
  return [file, summary]
}
