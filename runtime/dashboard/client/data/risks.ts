// The applications that the loss of one node would stop.

import type { ClaimView } from '../../../../cluster/protocol/dashboard.ts';
import { qualifiedName } from './format.ts';
import type { ShownApplication } from './view.ts';

export interface Risk {
  readonly application: ShownApplication;
  readonly node: string;
  /** Set if the application runs elsewhere, but this claim can't spare its copy on the node. */
  readonly claim: string | null;
  /** It would stay down, because its pods aren't replaced elsewhere or their data isn't there. */
  readonly isLasting: boolean;
}

/** Lasting ones first. Jobs are retried and a DaemonSet serves only its own node, so neither counts. */
export function risksOf(applications: readonly ShownApplication[], claims: readonly ClaimView[] = []): Risk[] {
  const vitalNodes = new Map(claims.map((claim) => [qualifiedName(claim), vitalNodesOf(claim)]));
  return applications
    .flatMap((application): Risk[] => {
      if (application.kind.endsWith('Job') || application.kind === 'DaemonSet' || application.status === 'Unknown')
        return [];
      const pods = application.pods
        .filter(({ tone }) => tone === 'good')
        .map((pod) => ({
          ...pod,
          copies: (pod.claims ?? []).flatMap((name) =>
            (vitalNodes.get(qualifiedName({ namespace: pod.namespace, name })) ?? []).map((node) => ({ node, name })),
          ),
        }));
      const [first] = pods;
      if (first === undefined) return [];
      const needsCopyOn =
        (node: string) =>
        ({ copies }: typeof first): boolean =>
          copies.some((copy) => copy.node === node);
      return [...new Set([first.node, ...first.copies.map(({ node }) => node)])]
        .filter((node) => pods.every((pod) => pod.node === node || needsCopyOn(node)(pod)))
        .map((node) => ({
          application,
          node,
          claim: node === first.node ? null : (first.copies.find((copy) => copy.node === node)?.name ?? null),
          isLasting: pods.every((pod) => !pod.isReplaceable || needsCopyOn(node)(pod)),
        }));
    })
    .sort((a, b) => Number(b.isLasting) - Number(a.isLasting));
}

/** The nodes without any one of which the volume would take no more writes. */
function vitalNodesOf({ copies }: ClaimView): string[] {
  const good = copies?.all.filter(({ state }) => state === 'InSync').map(({ node }) => node) ?? [];
  return good.length > (copies?.required ?? 0) ? [] : good;
}
