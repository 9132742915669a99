// How a Node says which release of Shoal runs it: `status.nodeInfo.kubeProxyVersion`, which Kubernetes no longer
// uses. Every release rewrites that field when it starts, so it stays true after a rollback. A label would not.

import { firstRelease } from '../../../release.ts';
import type { Release } from '../../../release.ts';
import type { Node } from '../../types.ts';

export type ReportedRelease = Pick<Release, 'version' | 'maxLevel'>;

/** For example `v1.36.0+shoal.0.2.0.level2`, from a `gitVersion` of `v1.36.0+shoal`. */
export function releaseInfo(gitVersion: string, { version, maxLevel }: ReportedRelease): { kubeProxyVersion: string } {
  return { kubeProxyVersion: `${gitVersion}.${version}.level${maxLevel}` };
}

/** The release that a node reports. Null for a Node that no peer has registered. */
export function releaseOfNode(node: Node | null): ReportedRelease | null {
  const text = node?.status?.nodeInfo?.['kubeProxyVersion'] ?? '';
  if (text.endsWith('+shoal')) return firstRelease;
  const [, version, level] = /\+shoal\.([\w.-]{1,64})\.level(\d{1,3})$/.exec(text) ?? [];
  return version === undefined ? null : { version, maxLevel: Number(level) };
}

const upgradedFromKey = 'shoal.dev/upgraded-from';

/**
 * Whether the node runs the early build of 0.1.0 (commit 041e98e), or came from it and may be rolled back to it.
 * That build has no volumes, probes or CA rotation, and unlike the later one it sets no runtime label.
 */
export function isFromEarlyBuild(node: Node): boolean {
  const { labels, annotations } = node.metadata;
  if (annotations?.[upgradedFromKey] !== undefined) return true;
  return labels?.['shoal.dev/runtime'] === undefined && releaseOfNode(node) === firstRelease;
}

/** What a peer adds to the Node that it finds when it starts. */
export function upgradeAnnotations(stored: Node): Readonly<Record<string, string>> {
  return isFromEarlyBuild(stored) ? { [upgradedFromKey]: '041e98e' } : {};
}
