import { readFileSync } from 'node:fs';
import type { Events } from '../../audit/events.js';
import type { Secrets } from '../../cluster/records/secrets.js';
import { certifyClient, privateKeyPem } from '../../cluster/trust/certificates.js';
import type { Home } from '../../core/system/home.js';
import { parsePrincipal } from '../../iam/principal.js';
import type { AdminHandlers } from './admin.js';

/** Issues client certificates, for any valid principal. */
export function certificateHandlers(
  home: Home,
  secrets: Secrets,
  events: Events,
): Pick<AdminHandlers, 'IssueCertificate'> {
  return {
    IssueCertificate: async (params) => {
      const { arn } = parsePrincipal(params.principal);
      const authority = await secrets.authority('clients');
      const issued = certifyClient({ authority, principal: arn, days: params.days });
      events.operatorEvent({ action: 'cert issue', target: arn });
      return {
        certificate: issued.certificate,
        privateKey: privateKeyPem(issued.privateKey),
        serverCa: readFileSync(home.customerCa, 'utf8'),
      };
    },
  };
}
