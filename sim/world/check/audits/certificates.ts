// Certificates: an Ingress that asks gets one, and nobody's own is overwritten (docs/guides/ingress.md).

import { resourceName } from '../../../../cluster/ids.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Secret } from '../../../../cluster/objects/types.ts';
import { worldEpochMs } from '../../ports/clock.ts';
import { firstFinding } from './audit.ts';
import type { Audit, AuditContext } from './audit.ts';

const oracle = 'certificates-as-told';
const namespace = 'shoal-ingress';

/** What users put into their Secrets, in base64. */
export const ownCertificate = btoa('my own');

export function auditCertificates({ report, acme, nowMs, hasTrueClocks }: AuditContext): Audit {
  return {
    committed({ byLeader, of }) {
      for (const { before, object } of byLeader ? of<Secret>(resources.secrets) : []) {
        if (before?.data?.['tls.crt'] === ownCertificate && object.data?.['tls.crt'] !== ownCertificate) {
          report(oracle, `the leader overwrote Secret ${object.metadata.name}`);
        }
      }
    },
    unsettled(view) {
      if (!hasTrueClocks || view.get(resources.configMaps, namespace, 'acme') === null) return null;
      return firstFinding(oracle, view.list(resourceName('networking.k8s.io/ingresses'), namespace), ({ metadata }) => {
        const { data } = view.get<Secret>(resources.secrets, namespace, `${metadata.name}-tls`) ?? {};
        const order = acme.orders.find(({ key }) => key !== undefined && btoa(key) === data?.['tls.key']);
        const isValid = (order?.validity?.notAfterMs ?? 0) > worldEpochMs + nowMs();
        return isValid || data?.['tls.crt'] === ownCertificate
          ? null
          : `Ingress ${metadata.name} has no valid certificate`;
      });
    },
  };
}
