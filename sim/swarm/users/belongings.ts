// What a bookkeeper writes: kinds of objects that no controller touches, and what he may say of each. It is
// drawn anew for each write from few values, so that from one to the next some fields come, some go, and
// others must stay as they are.
//
// What always holds: addresses and ports are asked for by number, and only those that are free.

import type { Random } from '../../../cluster/random.ts';
import type { Fields, Shapes } from '../../world/check/api/wording.ts';

export interface Drawing {
  readonly random: Random;
  /** What the object says now; null: it is yet to be made. */
  readonly before: Fields | null;
  /** Whether nothing that there may be has this number. */
  readonly isFree: (number: string | number) => boolean;
}

export interface Belonging {
  readonly plural: string;
  /** What a whole object begins with. */
  readonly head: Fields;
  readonly shapes: Shapes;
  /** So many of them, at most. */
  readonly room: number;
  /** All but the labels; null: there is no number left for it. */
  readonly draw: (drawing: Drawing) => Fields | null;
}

const metadata = { of: { labels: 'plain' } } as const;

/** Each name with one of two values, or not at all. */
export function drawWords(random: Random, names: readonly string[]): Readonly<Record<string, string>> {
  return Object.fromEntries(names.flatMap((name) => {
    const value = random.below(3);
    return value === 0 ? [] : [[name, String(value)]];
  }));
}

const settings: Belonging = {
  plural: 'configmaps', head: { apiVersion: 'v1', kind: 'ConfigMap' }, room: 20,
  shapes: { metadata, data: 'plain' },
  draw: ({ random }) => ({ data: { kept: 'yes', ...drawWords(random, ['a', 'b', 'c']) } }),
};

const env = { by: 'name', of: { name: 'plain', value: 'plain' } } as const;
const containers = { by: 'name', of: { name: 'plain', image: 'plain', env } } as const;

const templates: Belonging = {
  plural: 'podtemplates', head: { apiVersion: 'v1', kind: 'PodTemplate' }, room: 4,
  shapes: { metadata, template: { of: { spec: { of: { containers, nodeSelector: 'plain' } } } } },
  draw({ random }) {
    const container = (name: string): Fields => ({
      name, image: `shoal/${name}:${random.between(1, 2)}`,
      env: Object.entries(drawWords(random, ['A', 'B', 'C'])).map(([each, value]) => ({ name: each, value })),
    });
    const names = ['app', ...random.chance(1, 2) ? ['side'] : []];
    const spec = { containers: names.map(container), nodeSelector: drawWords(random, ['zone']) };
    return { template: { spec } };
  },
};

/** From the bands that nobody gets unasked. */
const addresses = Array.from({ length: 5 }, (_, n) => `10.96.0.${200 + n}`);
const nodePorts = Array.from({ length: 5 }, (_, n) => 30_040 + n);

const services: Belonging = {
  plural: 'services', head: { apiVersion: 'v1', kind: 'Service' }, room: 3,
  shapes: {
    metadata,
    spec: { of: {
      type: 'plain', clusterIP: 'plain',
      ports: { by: 'port', of: { port: 'plain', name: 'plain', nodePort: 'plain' } },
    } },
  },
  draw({ random, before, isFree }) {
    const { clusterIP, ports: had = [] } = (before?.['spec'] ?? {}) as Partial<ServiceSaid>;
    const ips = addresses.filter(isFree), free = nodePorts.filter(isFree), isOpen = random.chance(2, 3);
    const ip = clusterIP ?? ips[random.below(ips.length)], keeps = random.chance(1, 2);
    const ports = ['80', ...random.chance(1, 2) ? ['81'] : []].map((port): ServicePort => {
      const kept = keeps ? had.find((one) => one.port === Number(port))?.nodePort : undefined;
      const nodePort = isOpen ? kept ?? free.shift() : undefined;
      return { port: Number(port), name: `at-${port}`, ...nodePort === undefined ? {} : { nodePort } };
    });
    if (ip === undefined || (isOpen && ports.some(({ nodePort }) => nodePort === undefined))) return null;
    return { spec: { type: isOpen ? 'NodePort' : 'ClusterIP', clusterIP: ip, ports } };
  },
};

interface ServicePort { readonly port: number; readonly name: string; readonly nodePort?: number }
interface ServiceSaid { readonly clusterIP: string; readonly ports: readonly ServicePort[] }

export const belongings: readonly Belonging[] = [settings, templates, services];
