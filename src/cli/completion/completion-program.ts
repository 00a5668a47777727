/** `ringmq completion SHELL` prints a completion script for the shell. */
import { Argument, type Command } from 'commander'
import { examples } from '../help.ts'

export function addCompletionCommand (program: Command): void {
  program.command('completion').description('print a script that lets your shell complete commands, flags and topics')
    .addArgument(new Argument('<shell>', 'your shell').choices(['bash', 'zsh', 'fish']))
    .addHelpText(
      'after',
      examples('completion bash') + `
Turn it on in new shells:
  bash  echo 'source <(ringmq completion bash)' >> ~/.bashrc
  zsh   echo 'source <(ringmq completion zsh)' >> ~/.zshrc        (after compinit)
  fish  ringmq completion fish > ~/.config/fish/completions/ringmq.fish`
    )
    .action(async (shell: 'bash' | 'zsh' | 'fish') => {
      const { completionScript } = await import('./completion-scripts.ts')
      console.log(completionScript(program, shell))
    })
}
