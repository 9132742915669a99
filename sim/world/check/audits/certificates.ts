// Certificates: nobody's own is overwritten (docs/guides/ingress.md). `swarm/users/visitor.ts` judges the others.

import { resources } from '../../../../cluster/objects/objects.ts';
import type { Secret } from '../../../../cluster/objects/types.ts';
import type { Audit, AuditContext } from './audit.ts';

const oracle = 'certificates-as-told';

/** What users put into their Secrets, in base64. */
export const ownCertificate = btoa('my own');

export function auditCertificates({ report }: AuditContext): Audit {
  return {
    committed({ byLeader, of }) {
      for (const { before, object } of byLeader ? of<Secret>(resources.secrets) : []) {
        if (before?.data?.['tls.crt'] === ownCertificate && object.data?.['tls.crt'] !== ownCertificate) {
          report(oracle, `the leader overwrote Secret ${object.metadata.name}`);
        }
      }
    },
  };
}
