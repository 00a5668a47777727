/**
 * Reads the certificates and the password for etcd. They are read for each use, which is seconds apart, so replacing
 * a file needs no restart.
 */
import type { BrokerConfig } from '../../config/config.ts'
import { securitySettings } from '../../config/security-settings.ts'
import { readSettingFile } from '../../config/setting-file.ts'
import { Secret } from '../../base/secret.ts'
import { decodePem } from '../../base/text/text-encoding.ts'

type FileSetting = 'etcdCaFile' | 'etcdCertFile' | 'etcdKeyFile' | 'etcdPasswordFile'
/** The settings for TLS and for logging in to etcd. An absent setting is treated as an empty one. */
export type EtcdAccess = Partial<Pick<BrokerConfig, FileSetting | 'etcdUser'>>

/** Returns the TLS options for etcd. Its certificate is verified even if NODE_TLS_REJECT_UNAUTHORIZED is 0. */
export async function tlsOptionsOf (access: EtcdAccess) {
  const [ca, cert, key] = await Promise.all(
    (['etcdCaFile', 'etcdCertFile', 'etcdKeyFile'] as const).map(setting => read(access, setting, decodePem))
  )
  return { ca, cert, key, rejectUnauthorized: true, allowPartialTrustChain: ca !== undefined }
}

/** Returns the password without the line break that an editor appends. */
export async function passwordOf (access: EtcdAccess): Promise<Secret> {
  return new Secret((await read(access, 'etcdPasswordFile'))!.replace(/\n$/, ''))
}

async function read (access: EtcdAccess, setting: FileSetting, decode?: typeof decodePem): Promise<string | undefined> {
  const { [setting]: path = '' } = access
  return path === '' ? undefined : await readSettingFile(`${securitySettings[setting].key} ${path}`, path, decode)
}
