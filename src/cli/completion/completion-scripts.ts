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

/** The script generator for each shell. `valued` lists all flags that take a value. */
const scripts: Readonly<Record<Shell, (places: readonly Place[], valued: readonly string[]) => string>> = {
  bash: (places, valued) => `# Completes ringmq in bash.
_ringmq () {
  local current=\${COMP_WORDS[COMP_CWORD]} previous=\${COMP_WORDS[COMP_CWORD - 1]} command= target= flag words= flags= i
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
  case $command in ${beforeTopic(places)})
    [[ $current != -* && $previous == "\${command#* }" ]] && previous=--topic ;; esac
  case $previous in
    --topic)
      for flag in ${targetFlags.join(' ')}; do
        [[ $COMP_LINE =~ $flag[=\\ ]+([^\\ ]+) ]] && target+=" $flag=\${BASH_REMATCH[1]}"
      done
      COMPREPLY=($(compgen -W "$("\${COMP_WORDS[0]}" ${listTopics} $target ${toNames})" -- "$current"))
      return ;;
    --profile)
      COMPREPLY=($(compgen -W "$("\${COMP_WORDS[0]}" ${listProfiles} ${toNames})" -- "$current"))
      return ;;
    ${valued.filter(takesFile).join('|')}) return ;;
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
  local command= flag=$words[CURRENT-1] i
  local -a found flags target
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
  case $command in ${beforeTopic(places)})
    [[ $PREFIX != -* && $flag == "\${command#* }" ]] && flag=--topic ;; esac
  case $flag in
    --topic)
      for flag in ${targetFlags.join(' ')}; do
        [[ "$words" =~ "$flag"'[= ]+([^ ]+)' ]] && target+=($flag=$match[1])
      done
      found=(\${(f)"$($words[1] ${listTopics} $target ${toNames})"})
      compadd -a found
      return ;;
    --profile)
      found=(\${(f)"$($words[1] ${listProfiles} ${toNames})"})
      compadd -a found || _files
      return ;;
    ${valued.filter(takesFile).join('|')}) _files; return ;;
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
  set -l target (string match -ra -- '(?:${targetFlags.join('|')})[= ]\\S+' "$words" | string replace -- ' ' =)
  $words[1] ${listTopics} $target ${toNames}
end
function __ringmq_profiles
  set -l words (commandline -opc)
  $words[1] ${listProfiles} ${toNames}
end
${
  places.flatMap(({ command, words, flags, takesTopic }) => {
    const start = `complete -c ringmq -n ${quoted(`__ringmq_at ${command}`.trimEnd(), "\\'")}`
    return [
      ...takesTopic ? [`${start} -f -a '(__ringmq_topics)'`] : [],
      ...words.map(({ text, about }) => `${start} -f -a ${text} -d ${quoted(about, "\\'")}`),
      ...flags.map(({ text, about, hasValue }) =>
        `${start} -l ${text.slice(2)} -d ${quoted(about, "\\'")}${fishValues[text] ?? (hasValue ? ' -r' : '')}`
      )
    ]
  }).join('\n')
}`
}

const fishValues: Readonly<Record<string, string>> = {
  '--topic': " -x -a '(__ringmq_topics)'",
  '--profile': " -r -a '(__ringmq_profiles)'"
}
const takesFile = (flag: string): boolean => flag !== '--topic' && flag !== '--profile'

/** The flags that select a cluster. The script passes them on to the command that fetches topic names. */
const targetFlags = ['--broker', '--profile', '--command-config']
/**
 * The command that fetches topic names for completion. It waits only a second, which is enough for a reachable cluster.
 * Its stdin is not the terminal, so it never prompts for a password.
 */
const listTopics = 'topic list --json --timeout 1s < /dev/null'
const listProfiles = 'profile list --json'
const toNames = '2> /dev/null | sed -n \'s/^ *"name": "\\(.*\\)",$/\\1/p\''

const texts = (words: readonly Word[]): string => words.map(({ text }) => text).join(' ')
const described = (words: readonly Word[]): string =>
  words.map(({ text, about }) => quoted(`${text}:${about}`)).join(' ')

/** Returns a shell pattern for the commands whose first argument is a topic. */
const beforeTopic = (places: readonly Place[]): string =>
  places.filter(({ takesTopic }) => takesTopic).map(({ command }) => quoted(command)).join('|')

/** Returns each command prefixed by its group and a space, quoted for the shell: `' topic'`, `'topic list'`. */
const steps = (places: readonly Place[]): string[] =>
  places.filter(({ command }) => command !== '').map(({ command }) =>
    `'${command.includes(' ') ? command : ` ${command}`}'`
  )

/** Puts text in single quotes for a shell. `quote` is that shell's escape for a single quote inside them. */
const quoted = (text: string, quote = "'\\''"): string => `'${text.replaceAll("'", quote)}'`
