// The rules of `--ignore`: `KIND` or `KIND/NAME`, either of which may be followed by `:FIELD.PATH`.

import type { KubeObject } from '../../cluster/objects/types.ts';

/** Without a `field`, whether the whole object is ignored. */
export function matchesRule(rules: readonly string[], { kind, metadata }: KubeObject, field = ''): boolean {
  return rules.some((rule) => {
    const [subject = '', path] = rule.split(/:(.*)/),
      [wantedKind = '', name = metadata.name] = subject.split('/');
    const isWithin = path === undefined || (field.startsWith(path) && /^($|[.[])/.test(field.slice(path.length)));
    return wantedKind.toLowerCase() === kind.toLowerCase() && name === metadata.name && isWithin;
  });
}
