/**
 * Generates the shell completion scripts. Each script determines the command typed so far, skipping flags and their
 * values, and offers the words that can follow. Topic names are fetched from the cluster.
 */
import type { Command } from 'commander'
import { type Place, placesIn, type Word } from './completion-words.ts'

type Shell = 'bash' | 'zsh' | 'fish'

export function completionScript (program: Command, shell: Shell): string {
  const places = placesIn(program)
  return scripts[shell](places, [
    ...new Set(places.flatMap(({ flags }) => flags).filter(({ hasValue }) => hasValue).map(({ text }) => text))
  ])
}

/** @param valued  all flags that take a value */
const scripts: Readonly<Record<Shell, (places: readonly Place[], valued: readonly string[]) => string>> = {
  bash: (places, valued) => `# Completes ringmq in bash.
_ringmq () {
  local current=\${COMP_WORDS[COMP_CWORD]} previous=\${COMP_WORDS[COMP_CWORD - 1]} command= broker= words= flags= i
  # Bash takes the = of --flag=value for a word.
  if [[ $current == = ]]; then current=
  elif [[ $previous == = ]]; then previous=\${COMP_WORDS[COMP_CWORD - 2]}; fi
  for ((i = 1; i < COMP_CWORD; i++)); do
    case \${COMP_WORDS[i]} in
      ${valued.join('|')}) ((i++)); [[ \${COMP_WORDS[i]} == = ]] && ((i++)) ;;
      *) case "$command \${COMP_WORDS[i]}" in ${
        steps(places).join('|')
      }) command="\${command:+$command }\${COMP_WORDS[i]}" ;; esac ;;
    esac
  done
  COMPREPLY=()
  case $previous in
    --topic)
      [[ $COMP_LINE =~ --broker[=\\ ]+([^\\ ]+) ]] && broker=--broker=\${BASH_REMATCH[1]}
      COMPREPLY=($(compgen -W "$("\${COMP_WORDS[0]}" ${listTopics} $broker ${toTopicNames})" -- "$current"))
      return ;;
    ${valued.filter(flag => flag !== '--topic').join('|')}) return ;;
  esac
  case $command in
${
  places.map(({ command, words, flags }) => `    '${command}') words='${texts(words)}' flags='${texts(flags)}' ;;`)
    .join('\n')
}
  esac
  [[ $current == -* || -z $words ]] && words=$flags
  COMPREPLY=($(compgen -W "$words" -- "$current"))
}
complete -o default -F _ringmq ringmq`,

  zsh: (places, valued) => `#compdef ringmq
# Completes ringmq in zsh.
_ringmq () {
  local command= broker= flag=$words[CURRENT-1] i
  local -a found flags
  for ((i = 2; i < CURRENT; i++)); do
    case $words[i] in
      ${valued.join('|')}) ((i++)) ;;
      *) case "$command $words[i]" in ${steps(places).join('|')}) command="\${command:+$command }$words[i]" ;; esac ;;
    esac
  done
  if [[ $PREFIX == --*=* ]]; then
    flag=\${PREFIX%%=*}
    compset -P 1 '*='
  fi
  case $flag in
    --topic)
      [[ "$words" =~ '--broker[= ]+([^ ]+)' ]] && broker=--broker=$match[1]
      found=(\${(f)"$($words[1] ${listTopics} $broker ${toTopicNames})"})
      compadd -a found
      return ;;
    ${valued.filter(flag => flag !== '--topic').join('|')}) _files; return ;;
  esac
  case $command in
${
  places.map(({ command, words, flags }) =>
    `    '${command}') found=(${described(words)}) flags=(${described(flags)}) ;;`
  ).join('\n')
}
  esac
  [[ $PREFIX == -* || $#found == 0 ]] && found=($flags)
  _describe ringmq found || _files
}
compdef _ringmq ringmq`,

  fish: (places, valued) => `# Completes ringmq in fish.
function __ringmq_at
  set -l command
  set -l isValue 0
  for word in (commandline -opc)[2..-1]
    if test $isValue = 1
      set isValue 0
    else if contains -- $word ${valued.join(' ')}
      set isValue 1
    else if contains -- "$command $word" ${steps(places).join(' ')}
      set command (string trim -- "$command $word")
    end
  end
  test "$command" = "$argv"
end
function __ringmq_topics
  set -l words (commandline -opc)
  $words[1] ${listTopics} (string replace -rf -- '.*--broker[= ](\\S+).*' '--broker=$1' "$words") ${toTopicNames}
end
${
  places.flatMap(({ command, words, flags }) => {
    const start = `complete -c ringmq -n ${quoted(`__ringmq_at ${command}`.trimEnd(), "\\'")}`
    return [
      ...words.map(({ text, about }) => `${start} -f -a ${text} -d ${quoted(about, "\\'")}`),
      ...flags.map(({ text, about, hasValue }) =>
        `${start} -l ${text.slice(2)} -d ${quoted(about, "\\'")}${
          text === '--topic' ? " -x -a '(__ringmq_topics)'" : hasValue ? ' -r' : ''
        }`
      )
    ]
  }).join('\n')
}`
}

/** A reachable cluster responds within a second, so completion waits no longer. */
const listTopics = 'list-topics --json --timeout 1s'
const toTopicNames = '2> /dev/null | sed -n \'s/^ *"name": "\\(.*\\)",$/\\1/p\''

const texts = (words: readonly Word[]): string => words.map(({ text }) => text).join(' ')
const described = (words: readonly Word[]): string =>
  words.map(({ text, about }) => quoted(`${text}:${about}`)).join(' ')

/** Returns each command prefixed by its group and a space, quoted for the shell: `' topic'`, `'topic list'`. */
const steps = (places: readonly Place[]): string[] =>
  places.filter(({ command }) => command !== '').map(({ command }) =>
    `'${command.includes(' ') ? command : ` ${command}`}'`
  )

/** @param quote  the shell's escape for a single quote inside single quotes */
const quoted = (text: string, quote = "'\\''"): string => `'${text.replaceAll("'", quote)}'`
