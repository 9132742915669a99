// Describes a compose service's failing health check for its pod's status. That text reaches the dashboard and
// notifications, so it holds none of the service's secrets.

import { decodeBase64 } from '../../../cluster/api/resources/shared/base64.ts';
import { healthRestartLimits } from '../../../cluster/limits/health-restarts.ts';
import { textAt } from '../../../cluster/objects/fields.ts';
import { composeServiceOf } from '../../../cluster/objects/records/projects/project-runs.ts';
import type { Container, Pod } from '../../../cluster/objects/types.ts';
import type { PodDependencies } from './dependencies.ts';

const { nameCharsMax, outputCharsMax } = healthRestartLimits;
/** A long output is cut off somewhere after this, perhaps in the middle of a secret. */
const trustedCharsMax = 2_000;

/** The name of the variable or file that has it, by value. */
type Secrets = ReadonlyMap<string, string>;

/** A probe that only waits for a port to open is no health check. */
export function hasHealthCheck(pod: Pod, container: string): boolean {
  const [first] = pod.spec.containers;
  return composeServiceOf(pod) !== undefined && first?.name === container && first.readinessProbe?.exec !== undefined;
}

export function failingCheckText({ facts, lookup }: Pick<PodDependencies, 'facts' | 'lookup'>, output: string): string {
  const [container] = facts.pod.spec.containers;
  if (container === undefined) return '';
  const variables = variablesOf(facts.pod, container, lookup);
  const secrets = secretsAmong(variables);
  const words = container.readinessProbe?.exec?.command ?? [];
  const script = variables.find(([name]) => name === 'SHOAL_HEALTHCHECK')?.[1];
  // A script with variables has their values filled in, anywhere.
  const name = script === undefined ? checkName(words) : programOf(script);
  const quoted = redacted(output, secrets)
    .slice(0, trustedCharsMax)
    .replaceAll(/[\s\p{Cc}]+/gu, ' ')
    .trim();
  const end = quoted.length > outputCharsMax ? `…${quoted.slice(-outputCharsMax)}` : quoted;
  return `fails its health check \`${redacted(name, secrets).slice(0, nameCharsMax)}\`: "${end.toWellFormed()}"`;
}

/** The program and its URL. Other arguments may be passwords that no variable holds. */
function checkName(words: readonly string[]): string {
  const line = (words[1] === '-c' ? words.slice(2) : words).join(' ');
  const url = /\bhttps?:\/\/[^\s'"?#;|&]+/.exec(line)?.[0];
  return url === undefined ? programOf(line) : `${programOf(line)} ${url}`;
}

const programOf = (line: string): string => line.split(/\s+/).find((word) => word !== '' && !word.includes('=')) ?? '';

/** The container's variables, and the pod's files from Secrets. */
function variablesOf(pod: Pod, container: Container, lookup: PodDependencies['lookup']): [string, string][] {
  const names = [
    ...(container.envFrom ?? []).map((source) => textAt(source, 'secretRef.name')),
    ...(pod.spec.volumes ?? []).map((volume) => textAt(volume, 'secret.secretName')),
  ];
  const decoder = new TextDecoder();
  return names
    .filter((name) => name !== '')
    .flatMap((name) => Object.entries(lookup.secret(pod.metadata.namespace ?? '', name)?.data ?? {}))
    .map(([name, data]) => [name, decoder.decode(decodeBase64(data) ?? undefined)]);
}

/** Ports, counts and switches are no secrets. A URL's password is one by itself, and so is a long word of a script. */
function secretsAmong(variables: readonly (readonly [string, string])[]): Secrets {
  const found = variables.flatMap(([name, value]) => {
    const password = /:\/\/[^\s/:@]*:([^\s/]+)@/.exec(value.slice(0, trustedCharsMax))?.[1] ?? '';
    const tokens = name === 'SHOAL_HEALTHCHECK' ? (value.match(/[\w+-]{12,}/g) ?? []) : [];
    return [value.trim(), password, ...tokens].map((secret) => [secret, name] as const);
  });
  return new Map(found.filter(([secret]) => secret.length > 3 && !/^(\d{1,5}|true|false)$/i.test(secret)));
}

function redacted(text: string, secrets: Secrets): string {
  const present = [...secrets.keys()].filter((secret) => text.includes(secret)).sort((a, b) => b.length - a.length);
  const pattern = new RegExp(present.map((secret) => RegExp.escape(secret)).join('|'), 'g');
  const named = present.length === 0 ? text : text.replaceAll(pattern, (secret) => `$(${secrets.get(secret)})`);
  return named.replaceAll(/:\/\/[^\s/]*@/g, '://');
}
