// What the leader keeps for users: definitions of custom resources, certificates, tokens and the CA (docs/operating/security.md).

import { X509Certificate } from 'node:crypto';
import { resourceName } from '../../../../cluster/ids.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type {
  CertificateSigningRequest,
  Condition,
  ConfigMap,
  KubeObject,
  Secret,
} from '../../../../cluster/objects/types.ts';
import { firstFinding, mismatch } from './audit.ts';
import type { Audit, AuditContext } from './audit.ts';
import { conditionOf, isDeleting, isLeaving, nameOf } from '../facts/objects.ts';
import type { View } from '../facts/view.ts';

const oracle = 'identities-as-told';
const definitions = resourceName('apiextensions.k8s.io/customresourcedefinitions');

interface Definition extends KubeObject {
  readonly spec: { readonly group: string; readonly names: { readonly plural: string; readonly kind: string } };
  readonly status?: { readonly conditions?: readonly Condition[]; readonly acceptedNames?: { readonly kind?: string } };
}

export function auditIdentities({ plan, report, hasTrueClocks, nowMs }: AuditContext): Audit {
  return {
    committed(commit) {
      for (const { type, object: request, before } of commit.of<CertificateSigningRequest>(resources.signingRequests)) {
        if (type === 'DELETED' && commit.byLeader && nowMs() < 3_600_000) {
          report(
            oracle,
            `signing request ${nameOf(request)} was removed; expected it to be kept for an hour`,
            !hasTrueClocks && 'wrong-clock',
          );
        }
        if (!request.status?.certificate || before?.status?.certificate) continue;
        const certificate = new X509Certificate(Buffer.from(request.status.certificate, 'base64'));
        const { expirationSeconds = Infinity, usages = [] } = request.spec ?? {};
        const why = !conditionOf(request, 'Approved')
          ? 'it is not approved'
          : usages.includes('server auth')
            ? 'a client certificate may not have the usage server auth'
            : certificate.ca
              ? 'the certificate is a CA'
              : Date.parse(certificate.validTo) > commit.wallMs + expirationSeconds * 1_000
                ? 'the certificate is valid for longer than was requested'
                : null;
        if (why !== null) report(oracle, `signing request ${nameOf(request)} was signed, but ${why}`);
      }
      for (const { type, object } of commit.of<Definition>(definitions)) {
        const [left] =
          type === 'DELETED' ? commit.view.list(resourceName(`${object.spec.group}/${object.spec.names.plural}`)) : [];
        if (left !== undefined) {
          report(
            'clean-up-first',
            `definition ${nameOf(object)} was removed while its object ${nameOf(left)} still existed`,
          );
        }
      }
    },
    unsettled: (view) =>
      firstFinding(oracle, view.list<Definition>(definitions), (definition) => undecided(view, definition)) ??
      (plan.setup?.authority === undefined
        ? null
        : (firstFinding(oracle, view.list<CertificateSigningRequest>(resources.signingRequests), unsigned) ??
          firstFinding(oracle, view.list<Secret>(resources.secrets), (secret) => wrongToken(view, secret)) ??
          firstFinding(
            oracle,
            view.list(resources.namespaces).filter((each) => !isDeleting(each)),
            (namespace) =>
              mismatch(`namespace ${nameOf(namespace)}`, {
                'the CA': [authorityIn(view, nameOf(namespace)), authorityIn(view, 'kube-system') ?? 'one'],
              }),
          ))),
  };
}

const authorityIn = (view: View, namespace: string | undefined): string | undefined =>
  view.get<ConfigMap>(resources.configMaps, namespace, 'kube-root-ca.crt')?.data?.['ca.crt'];

/** Of the definitions that want a kind, exactly one has it. */
function undecided(view: View, definition: Definition): string | null {
  if (isDeleting(definition)) return `definition ${nameOf(definition)} is still being deleted`;
  const {
    group,
    names: { kind },
  } = definition.spec;
  const holders = view
    .list<Definition>(definitions)
    .filter(({ spec, status }) => spec.group === group && status?.acceptedNames?.kind === kind);
  return mismatch(`definition ${nameOf(definition)}`, {
    [`the number of definitions that hold the kind ${kind}`]: [holders.length, 1],
    Established: [conditionOf(definition, 'Established')?.status, holders.includes(definition) ? 'True' : 'False'],
  });
}

function unsigned(request: CertificateSigningRequest): string | null {
  const isDue = conditionOf(request, 'Approved') !== undefined && conditionOf(request, 'Failed') === undefined;
  return isDue && !request.status?.certificate
    ? `signing request ${nameOf(request)} is approved, but has no certificate`
    : null;
}

function wrongToken(view: View, secret: Secret): string | null {
  if (secret.type !== 'kubernetes.io/service-account-token' || isLeaving(view, secret)) return null;
  const { namespace, annotations = {} } = secret.metadata;
  const account = view.get(resources.serviceAccounts, namespace, annotations['kubernetes.io/service-account.name']);
  const decoded = (key: string): string => Buffer.from(secret.data?.[key] ?? '', 'base64').toString();
  const claims = Buffer.from(decoded('token').split('.')[1] ?? '', 'base64url').toString();
  return mismatch(`Secret ${nameOf(secret)}`, {
    'a token of its account': [account !== null && claims.includes(account.metadata.uid), true],
    'the CA': [decoded('ca.crt'), authorityIn(view, 'kube-system')],
  });
}
