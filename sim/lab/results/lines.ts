// Keeps equal lines and points of a plot visible. Each is drawn wider than those that come to lie on top of it, so no
// value has to be moved.

import { html } from '../../scenario/output/html.ts';
import type { Markup } from '../../scenario/output/html.ts';

export interface Pixel {
  readonly x: number;
  readonly y: number;
}

/** Points this close, in pixels, hide each other. */
const nearness = 1.5;
/** How much wider each layer is than the one on top of it. */
export const layerWidth = 4;
/** A wider line would cover the axis and its labels. */
const layersMax = 4;

const isNear = (a: Pixel, b: Pixel): boolean => Math.abs(a.x - b.x) < nearness && Math.abs(a.y - b.y) < nearness;

/** For each point of each series, how many later series hide it. With `span` 2, the same for each segment. */
export function layersOf(series: readonly (readonly Pixel[])[], span: 1 | 2): number[][] {
  const layers = series.map((points) => points.slice(span - 1).map(() => 0));
  for (let index = series.length - 2; index >= 0; index--) {
    const points = series[index] ?? [];
    layers[index] = (layers[index] ?? []).map((_, at) => {
      const ends = points.slice(at, at + span);
      const covers = (other: readonly Pixel[]): boolean => ends.every((end, i) => isNear(end, other[at + i] ?? far));
      const above = series.map((other, i) => (i > index && covers(other) ? (layers[i]?.[at] ?? 0) + 1 : 0));
      return Math.min(layersMax, Math.max(...above));
    });
  }
  return layers;
}

const far = { x: Infinity, y: Infinity };

/** The wider stretches of a line, to draw below the line itself. */
export function underlay(points: readonly Pixel[], layers: readonly number[], colour: string): Markup[] {
  const segments = layers.map((layer, at) => ({ layer, ends: points.slice(at, at + 2) }));
  return [...Map.groupBy(segments, ({ layer }) => layer)]
    .filter(([layer]) => layer > 0)
    .map(([layer, own]) => {
      const path = own.map(({ ends }) => `M${ends.map(({ x, y }) => `${x.toFixed(1)},${y.toFixed(1)}`).join('L')}`);
      return html`<path d="${path.join('')}" fill="none" stroke="${colour}" stroke-width="${2 + layerWidth * layer}"/>`;
    });
}

export const layersNote = (layers: readonly (readonly number[])[]): string[] =>
  layers.flat().some((layer) => layer > 0) ? ['Where lines coincide, those below are drawn wider.'] : [];
