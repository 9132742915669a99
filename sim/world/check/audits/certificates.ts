// Certificates: nobody's own is overwritten, and Traefik's copies are current (docs/guides/ingress.md).
// `swarm/users/visitor.ts` judges what the leader orders.

import { resourceName } from '../../../../cluster/ids.ts';
import { ingresses } from '../../../../cluster/objects/network/ingress.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { KubeObject, Secret } from '../../../../cluster/objects/types.ts';
import { firstFinding } from './audit.ts';
import type { Audit, AuditContext } from './audit.ts';

const oracle = 'certificates-as-told';
const namespace = 'shoal-ingress';
const ingressClasses = resourceName('networking.k8s.io/ingressclasses');

export interface SiteIngress extends KubeObject {
  readonly spec: {
    readonly rules: readonly { readonly host: string }[];
    readonly tls?: readonly { readonly secretName: string }[];
  };
}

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
    unsettled(view) {
      if (view.get(ingressClasses, '', 'traefik') === null) return null;
      const secretsOf = (sites: readonly SiteIngress[]): readonly Secret[] =>
        sites
          .flatMap(({ spec }) => spec.tls ?? [])
          .flatMap(({ secretName }) => view.get<Secret>(resources.secrets, namespace, secretName) ?? []);
      const all = view.list<SiteIngress>(ingresses, namespace);
      const originals = secretsOf(all.filter(({ metadata }) => metadata.name !== 'certificates'));
      const copies = secretsOf(all.filter(({ metadata }) => metadata.name === 'certificates'));
      return (
        firstFinding(oracle, originals, (secret) =>
          isAmong(copies, secret) ? null : `Traefik has no current copy of Secret ${secret.metadata.name}`,
        ) ??
        firstFinding(oracle, copies, (copy) =>
          isAmong(originals, copy) ? null : `Traefik may serve the outdated Secret ${copy.metadata.name}`,
        )
      );
    },
  };
}

const isAmong = (secrets: readonly Secret[], { data }: Secret): boolean =>
  secrets.some((other) => ['tls.crt', 'tls.key'].every((key) => other.data?.[key] === data?.[key]));
