// The ingress's part of the status: the domains, their problems, and whether each certificate is served.

import type { DomainStatus } from '../../../../cluster/objects/network/domain.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Failures } from '../../../core/failures.ts';
import { attempt } from '../../../core/supervisor.ts';
import type { CertificateStatus, Problem } from '../../../peer/status.ts';
import { domainProblems } from './domain-problems.ts';
import { foreignGuardProblems } from './foreign-guard-problems.ts';
import { unservedRouteProblems } from './gateway-problems.ts';
import { domainStatuses } from './domain-status.ts';
import { ipv6Problems, strayRecord } from './ipv6-problems.ts';
import { withRecords, zoneProblems } from './zone-status.ts';

export interface FrontDoor {
  readonly certificates: readonly CertificateStatus[];
  readonly domains: readonly DomainStatus[];
  readonly problems: readonly Problem[];
}

export function frontDoorStatus(
  state: State,
  stored: readonly CertificateStatus[],
  nowWallMs: number,
  failures?: Failures,
): FrontDoor {
  const from = <T>(key: string, find: () => readonly T[]): readonly T[] =>
    attempt({ failures }, { name: 'status', key }, find) ?? [];
  const domains = from('domains', () => domainStatuses(state, stored).map((each) => withRecords(state, each)));
  // An expired or missing certificate is one problem, though it also fails the visits.
  const explained = new Set(
    stored.flatMap(({ state: phase, names, expiresAt }) =>
      phase === 'Expired' || (phase === 'Failing' && expiresAt === null) ? names : [],
    ),
  );
  const unexplained = domains.filter(({ host, cause }) => cause !== 'certificate' || !explained.has(host));
  const unserved = new Map(
    domains.flatMap((each) => (each.cause === 'certificate' ? [[each.host, each.message]] : [])),
  );
  return {
    // Ready means that visitors get it.
    certificates: stored.map((certificate) => {
      const [message] = certificate.message === '' ? certificate.names.flatMap((name) => unserved.get(name) ?? []) : [];
      return message === undefined ? certificate : { ...certificate, state: 'Failing', message };
    }),
    domains: domains.map(({ cause, ...domain }) => {
      if (cause === 'order' || cause === 'secret') return { ...domain, lacksCertificate: true };
      return domain.state === 'Serving' ? { ...domain, message: strayRecord(state, domain.host) } : domain;
    }),
    problems: [
      ...from('domain problems', () => domainProblems(state, unexplained, nowWallMs)),
      ...from('guard problems', () => foreignGuardProblems(state)),
      ...from('route problems', () => unservedRouteProblems(state, nowWallMs)),
      ...from('IPv6 problems', () => ipv6Problems(state, domains, nowWallMs)),
      ...from('zone problems', () => zoneProblems(state, nowWallMs)),
    ],
  };
}
