/**
 * Turns V8's ranges of executed code into lines of `src`. A line has run if its first token has run anywhere: in the
 * sources, in a built module or in a bundle. c8 does not fit, because it takes each line for covered that no range
 * marks as unused, and so all the code that a bundle leaves out.
 */
import type { Profiler } from 'node:inspector'
import { stripTypeScriptTypes } from 'node:module'
import { eachMapping, TraceMap } from '@jridgewell/trace-mapping'

/** The place in a script at which a line of a source file begins. Lines count from 1. */
export interface Probe {
  readonly offset: number
  readonly file: string
  readonly line: number
}

const lineOffsets = (text: string): number[] => [0, ...Array.from(text.matchAll(/\n/g), ({ index }) => index + 1)]
const commentsAndImports = /^\s*\/\*[^]*?\*\/|(^| )\/\/ .*|^(import|export) [\w\s,*{}]* from '.*/gm

/** Returns the lines of a source file that count: not types, comments, imports, or brackets and keywords alone. */
export function sourceProbes (file: string, source: string): Probe[] {
  // Both steps keep every offset.
  const code = stripTypeScriptTypes(source).replace(commentsAndImports, text => text.replace(/[^\n]/g, ' '))
  const offsets = lineOffsets(code)
  return code.split('\n').flatMap((text, index) => {
    const column = text.search(/\b(?!(else|try|catch|finally|export|static)\b)\w/)
    return column === -1 ? [] : [{ offset: offsets[index]! + column, file, line: index + 1 }]
  })
}

export function builtProbes (script: string, sourceMap: string): Probe[] {
  const offsets = lineOffsets(script)
  const firsts = new Map<string, Probe>()
  eachMapping(new TraceMap(sourceMap), ({ source, originalLine, generatedLine, generatedColumn }) => {
    const file = /^(?:\.\.\/)*(src\/.*)/.exec(source ?? '')?.[1]
    const offset = offsets[generatedLine - 1]! + generatedColumn
    if (file !== undefined) firsts.getOrInsert(`${file}:${originalLine}`, { offset, file, line: originalLine! })
  })
  return [...firsts.values()]
}

/** Returns 1 for each offset of a script that has run. V8 lists a range after the ranges that enclose it. */
export function executedOffsets (functions: readonly Profiler.FunctionCoverage[]): Uint8Array {
  const ranges = functions.flatMap(({ ranges }) => ranges)
  const executed = new Uint8Array(ranges.reduce((end, { endOffset }) => Math.max(end, endOffset), 0))
  for (const { startOffset, endOffset, count } of ranges) executed.fill(Math.min(count, 1), startOffset, endOffset)
  return executed
}
