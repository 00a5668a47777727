/** The handlers of the APIs for users, ACLs, quotas and the security status. */
import { handleCreateAcls, handleDeleteAcls, handleDescribeAcls } from './requests/acls.ts'
import { handleAlterClientQuotas, handleDescribeClientQuotas } from './requests/client-quotas.ts'
import { handleExplainAccess, handleSecurityStatus, handleWhoAmI } from './requests/security-status.ts'
import { handleAlterUserScramCredentials, handleDescribeUserScramCredentials } from './requests/users.ts'

export const securityRoutes = {
  whoAmI: handleWhoAmI,
  explainAccess: handleExplainAccess,
  securityStatus: handleSecurityStatus,
  describeAcls: handleDescribeAcls,
  createAcls: handleCreateAcls,
  deleteAcls: handleDeleteAcls,
  describeUserScramCredentials: handleDescribeUserScramCredentials,
  alterUserScramCredentials: handleAlterUserScramCredentials,
  describeClientQuotas: handleDescribeClientQuotas,
  alterClientQuotas: handleAlterClientQuotas
}
