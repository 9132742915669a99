// The bound on each route's open requests. Without it, the visitors who wait for one hung site fill the memory of the
// Traefik that all sites share. Traefik builds a middleware anew for each route, so every route has its own count.

import { ingressLoadLimits } from '../../../cluster/limits/ingress-load.ts';
import type { Container } from '../../../cluster/objects/types.ts';

const middleware = 'open-requests';
const memoryVariable = 'SHOAL_MEMORY_MIB';
const boundVariable = 'SHOAL_OPEN_REQUESTS';
const { openRequestsPerMebibyte, openRequestsMin } = ingressLoadLimits;

const defaultBound = `max ${openRequestsMin} (mul ${openRequestsPerMebibyte} (env "${memoryVariable}"))`;

/**
 * The middleware, as a template that each node's Traefik fills in from its environment. It groups requests by a header
 * that nobody sends, because Traefik would otherwise count each spelling of the host separately.
 */
export const openRequestsFiles = {
  'open-requests.yaml': [
    'http:',
    '  middlewares:',
    `    ${middleware}:`,
    '      inFlightReq:',
    `        amount: {{ env "${boundVariable}" | default (${defaultBound}) }}`,
    '        sourceCriterion: {requestHeaderName: X-Shoal-Unused}',
    '',
  ].join('\n'),
};

export const openRequestsArgs: readonly string[] = ['web', 'websecure'].map(
  (entryPoint) => `--entrypoints.${entryPoint}.http.middlewares=${middleware}@file`,
);

/**
 * Spells one of `openRequestsArgs` as the owner spells the same flag, such as `--entryPoints`. Traefik joins the values
 * of flags with the same spelling, but keeps only one of two spellings.
 */
export function spelledLike(extraArgs: readonly string[], arg: string): string {
  if (!openRequestsArgs.includes(arg)) return arg;
  const [flag = ''] = arg.split('=');
  const owners = extraArgs.map((each) => each.split('=')[0] ?? '').find((each) => each.toLowerCase() === flag);
  return `${owners ?? flag}${arg.slice(flag.length)}`;
}

/** Whether the owner's flags replace the folder with the middleware. Traefik would then drop every route that names it. */
export const hidesMiddleware = (extraArgs: readonly string[]): boolean =>
  extraArgs.some((arg) => arg.toLowerCase().startsWith('--providers.file.directory'));

/** A container without a memory limit is told the memory that its node offers to pods. */
export const openRequestsEnv = (bound: number | undefined): object[] => [
  { name: memoryVariable, valueFrom: { resourceFieldRef: { resource: 'limits.memory', divisor: '1Mi' } } },
  ...(bound === undefined ? [] : [{ name: boundVariable, value: String(bound) }]),
];

/** The bound that an administrator has set on Traefik's container, if any. */
export function chosenBoundOf({ env = [] }: Container): number | undefined {
  const bound = Number(env.find(({ name }) => name === boundVariable)?.value);
  return Number.isInteger(bound) && bound > 0 ? bound : undefined;
}
