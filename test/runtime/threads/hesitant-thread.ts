/** Like program-thread.ts, but thread 2 blocks while word 60 of the board is 1, and fails while it is 2. */
import type { Program } from '../../../src/runtime/program.ts'
import { serveThread } from '../../../src/runtime/threads/serve-thread.ts'
import { type Init, post, program } from './program.ts'

const open: Program<Init>['open'] = async context => {
  const board = new Int32Array(context.init.board)
  if (context.thread === 2) {
    post(board, 61)
    Atomics.wait(board, 60, 1)
    if (board[60] === 2) throw new Error('no luck')
  }
  return await program.open(context)
}
serveThread({ ...program, open })
