/** The handlers that are loaded on first use: those for security, alerts, backups and the offsets of share groups. */
import { handleBackupRead, handleBackupStep } from './requests/admin/backup.ts'
import {
  handleAlterShareGroupOffsets,
  handleDeleteShareGroupOffsets,
  handleDescribeShareGroupOffsets
} from './requests/groups/share-offsets.ts'
import { handleCreateAcls, handleDeleteAcls, handleDescribeAcls } from './requests/security/acls.ts'
import { handleAlterClientQuotas, handleDescribeClientQuotas } from './requests/security/client-quotas.ts'
import { handleCloseConnection, handleListAudit, handleListConnections } from './requests/security/clients.ts'
import {
  handleAlterSilence,
  handleDescribeAlerts,
  handleDescribeHistory,
  handleNoteBackup,
  handleTestWebhooks
} from './requests/admin/monitor.ts'
import { handleAlterPrefixQuota, handleDescribePrefixQuotas } from './requests/admin/prefix-quotas.ts'
import {
  handleExplainAccess,
  handleOwnAcls,
  handleSecurityStatus,
  handleWhoAmI
} from './requests/security/security-status.ts'
import { handleAlterUserScramCredentials, handleDescribeUserScramCredentials } from './requests/security/users.ts'

export const lazyRoutes = {
  whoAmI: handleWhoAmI,
  ownAcls: handleOwnAcls,
  listConnections: handleListConnections,
  closeConnection: handleCloseConnection,
  listAudit: handleListAudit,
  explainAccess: handleExplainAccess,
  securityStatus: handleSecurityStatus,
  describeHistory: handleDescribeHistory,
  describeAlerts: handleDescribeAlerts,
  alterSilence: handleAlterSilence,
  testWebhooks: handleTestWebhooks,
  describePrefixQuotas: handleDescribePrefixQuotas,
  alterPrefixQuota: handleAlterPrefixQuota,
  backupRead: handleBackupRead,
  backupStep: handleBackupStep,
  noteBackup: handleNoteBackup,
  describeShareGroupOffsets: handleDescribeShareGroupOffsets,
  alterShareGroupOffsets: handleAlterShareGroupOffsets,
  deleteShareGroupOffsets: handleDeleteShareGroupOffsets,
  describeAcls: handleDescribeAcls,
  createAcls: handleCreateAcls,
  deleteAcls: handleDeleteAcls,
  describeUserScramCredentials: handleDescribeUserScramCredentials,
  alterUserScramCredentials: handleAlterUserScramCredentials,
  describeClientQuotas: handleDescribeClientQuotas,
  alterClientQuotas: handleAlterClientQuotas
}
