/** The production {@link ClientSockets}: on Node's raw handles, or on its streams if those must be avoided. */
import net from 'node:net'
import { realTimers } from '../base/host/real-timers.ts'
import { avoidedInterfaces } from '../base/private-interfaces.ts'
import { type ClientSockets, innerOf, type NodeSocket, PreparedHandle, type ReadInto } from './client-socket.ts'
import { socketOf, takeHandle } from './socket-internals.ts'
import { StreamSocket } from './stream-socket.ts'

/** Returns the handle of a socket that was accepted paused: Node's raw handle if possible, otherwise the socket. */
export const acceptedHandle = (socket: net.Socket): unknown =>
  avoidedInterfaces.has('socket-handles') ? socket : takeHandle(socket)

/** The idle time after which the operating system sends keep-alive probes. */
const keepAliveMs = 60_000

/** Opens a handle as {@link ClientSockets.open} describes. */
export function openSocket (handle: unknown, read: ReadInto, ended?: () => void): NodeSocket {
  const socket = handle instanceof PreparedHandle ? handle.open(read, ended) : tcpSocket(handle, read, ended)
  const inner = innerOf(socket)
  inner.setNoDelay(true)
  if (ended !== undefined) inner.setKeepAlive(true, keepAliveMs)
  return socket
}

/** Wraps the result of {@link acceptedHandle} in a socket. */
export function tcpSocket (handle: unknown, read: ReadInto, ended?: () => void): NodeSocket {
  if (handle instanceof net.Socket) return new StreamSocket(handle.resume(), read, ended, true)
  const socket = socketOf(handle, read, ended !== undefined)
  return ended === undefined ? socket : socket.on('end', ended)
}

export const nodeSockets: ClientSockets = {
  open: openSocket,
  afterTurn: callback => {
    realTimers.setImmediate(callback)
  },
  later: (delayMs, callback) => {
    const timer = realTimers.setTimeout(callback, delayMs).unref()
    return () => realTimers.clearTimeout(timer)
  }
}
