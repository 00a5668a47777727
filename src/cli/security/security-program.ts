/** Defines `ringmq whoami` and the `ringmq security` commands, with their flags and help. */
import { Argument, type Command } from 'commander'
import { addClientCommand } from '../client-command.ts'
import { examples } from '../help.ts'
import type { RotationStep } from './secret-rotation.ts'

export function addSecurityCommands (program: Command): void {
  const group = program.command('security').description('make and renew certificates and secrets, and check brokers')
  const load = async () => await import('./folder-actions.ts')
  const add = (usage: string, about: string, lines: readonly string[], more: string): Command =>
    group.command(usage).description(about)
      .addHelpText('after', `${examples(...lines.map(line => `security ${line}`))}\n${more}`)

  add(
    'init <dir> <hosts...>',
    "write a CA, the brokers' certificate and secret, and the administrator's login",
    ['init security localhost', "init production broker-1.example.com broker-2.example.com:9093 '*.ringmq.svc'"],
    'Name every host by which clients reach a broker. No existing file is overwritten.'
  )
    .option('--if-not-exists', 'succeed if the folder is set up already, and leave it unchanged')
    .action(async (dir: string, hosts: string[], flags: object) => await (await load()).init(dir, hosts, flags))
  addClientCommand(
    group,
    'status',
    "show each broker's mode and certificates, and what must change before the mode can be on",
    ['status --profile security/profile.yaml'],
    async (session, flags) => await (await import('./status-commands.ts')).showStatus(session, flags)
  )
  add(
    'renew <dir> [hosts...]',
    "replace the brokers' certificate and key, and add hosts to it",
    ['renew security', 'renew security broker-4.example.com --valid 90d'],
    'Clients need no change, because the CA stays the same.'
  )
    .option('--valid <duration>', 'how long the certificate is valid (default: 730d)')
    .option('--only', 'keep none of the previous hosts')
    .action(async (dir: string, hosts: string[], flags: object) => await (await load()).renew(dir, hosts, flags))
  add(
    'issue <dir> <name>',
    'issue a client certificate',
    ['issue security mailer'],
    'A listener accepts it if its setting auth includes certificate.'
  )
    .option('--valid <duration>', 'how long the certificate is valid (default: 365d)')
    .option('--out <folder>', 'where to write it (default: DIR/clients/NAME)')
    .option('--if-not-exists', 'succeed if that folder has a certificate, and leave it unchanged')
    .action(async (dir: string, name: string, flags: object) => await (await load()).issue(dir, name, flags))
  add(
    'revoke <dir> <certificate>',
    'revoke a client certificate',
    ['revoke security security/clients/mailer/cert.pem'],
    'The brokers then close the connections that use it.'
  )
    .action(async (dir: string, certificate: string) => await (await load()).revoke(dir, certificate))
  add(
    'rotate-secret <dir>',
    'replace the secret by which brokers know each other, in three steps',
    ['rotate-secret security add', 'rotate-secret security swap', 'rotate-secret security remove'],
    'Every broker must have the result of one step before any gets the next.'
  )
    .addArgument(new Argument('<step>', 'the next step').choices(['add', 'swap', 'remove']))
    .action(async (dir: string, step: RotationStep) => (await load()).rotate(dir, step))
  add(
    'rotate-ca <dir>',
    'replace the CA without downtime, in three steps',
    [
      'rotate-ca security add',
      'rotate-ca security swap',
      'rotate-ca security remove'
    ],
    'Each step says what brokers and clients need before the next one.'
  )
    .addArgument(new Argument('<step>', 'the next step').choices(['add', 'swap', 'remove']))
    .option('--ca <file>', 'with add: your root, and the CA of client certificates (default: a new CA is made)')
    .action(async (dir: string, step: RotationStep, flags: object) => await (await load()).rotateCa(dir, step, flags))
  add(
    'reset-admin <dir>',
    'give the user admin a new password',
    ['reset-admin security'],
    'It needs neither the old password nor a running cluster.'
  )
    .action(async (dir: string) => await (await load()).resetAdmin(dir))

  addClientCommand(program, 'whoami', 'show the principal that the brokers see for this client', [
    'whoami',
    'whoami --profile security/client.properties'
  ], async (session, flags) => await (await import('./status-commands.ts')).whoAmI(session, flags))
}
