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
