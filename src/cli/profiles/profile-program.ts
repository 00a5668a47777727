/** Defines the `ringmq profile` commands, with their flags and help. */
import type { Command } from 'commander'
import { collect } from '../command.ts'
import { examples } from '../help.ts'

export function addProfileCommands (program: Command): void {
  const group = program.command('profile').description('save the addresses and logins of clusters under names')
  const load = async () => await import('./profile-commands.ts')

  group.command('add <name>').description('save a profile; the one named default needs no --profile')
    .option('--from <profile>', 'begin with a saved profile or a YAML file')
    .option('--broker <host:port>', 'bootstrap broker; repeat it or use commas for more', collect)
    .option('--tls', 'use TLS with the CAs that Node.js trusts')
    .option('--ca-file <file>', 'use TLS with this CA')
    .option('--cert-file <file>', 'client certificate')
    .option('--key-file <file>', 'its private key')
    .option('--keystore-file <file>', 'client certificate and key as PKCS #12')
    .option('--key-password-file <file>', 'the password of the key or the key store')
    .option('--mechanism <name>', 'SCRAM-SHA-256, SCRAM-SHA-512, PLAIN or OAUTHBEARER (default: SCRAM-SHA-256)')
    .option('--username <name>', 'log in as this user')
    .option('--password-file <file>', 'file with the password (default: RINGMQ_PASSWORD, else a prompt)')
    .option('--token-file <file>', 'file with an OAuth access token')
    .option('--schema-registry-url <url>', 'the schema registry for consume --decode and produce --subject')
    .option('--if-not-exists', 'succeed if the profile exists, and leave it unchanged')
    .addHelpText(
      'after',
      examples(
        'profile add default --from security/profile.yaml',
        'profile add shop --from security/profile.yaml --username shop --password-file shop.password'
      ) + '\nA profile refers to these files, and does not copy them.'
    )
    .action(async (name: string, flags: object) => (await load()).addProfile(name, flags))
  group.command('list').description('list the saved profiles')
    .option('--json', 'JSON instead of text')
    .addHelpText('after', examples('profile list'))
    .action(async (flags: object) => (await load()).listProfiles(flags))
  group.command('remove <name>').description('remove a saved profile')
    .addHelpText('after', examples('profile remove shop'))
    .action(async (name: string) => (await load()).removeProfile(name))
}
