// Builds HTML and SVG in which every interpolated value is escaped, and wraps it into a self-contained page.

export interface Markup {
  readonly markup: string;
}
export type Content = Markup | string | number | readonly Content[];

export const html = (strings: TemplateStringsArray, ...values: Content[]): Markup => ({
  markup: String.raw({ raw: strings }, ...values.map(render)),
});

function render(content: Content): string {
  if (typeof content !== 'object') return String(content).replace(/[&<>"']/g, (sign) => `&#${sign.charCodeAt(0)};`);
  return 'markup' in content ? content.markup : content.map(render).join('');
}

export function htmlTable([header = [], ...rows]: readonly (readonly Content[])[]): Markup {
  return html`<div class="scroll" tabindex="0"><table>
    <thead><tr>${header.map((cell) => html`<th scope="col">${cell}</th>`)}</tr></thead>
    <tbody>${rows.map((row) => html`<tr>${row.map((cell) => html`<td>${cell}</td>`)}</tr>`)}</tbody>
  </table></div>`;
}

export const listSection = (title: string, items: readonly Content[]): Content =>
  items.length === 0 ? '' : html`<h2>${title}</h2><ul>${items.map((item) => html`<li>${item}</li>`)}</ul>`;

export const pageRules: Markup = {
  markup: `
  :root {
    color-scheme: light dark;
    --ready: light-dark(#1565c0, #79b8ff); --good: light-dark(#1a7f37, #56d364); --bad: light-dark(#c62828, #ff8078);
    --warn: light-dark(#9a6700, #e3b341); --muted: light-dark(#59636e, #9ea7b3); --rule: light-dark(#d8dee4, #363c44);
  }
  body { font: 15px/1.5 system-ui, sans-serif; max-width: 1000px; margin: 1.5rem auto; padding: 0 1rem; }
  h1 { font-size: 1.5rem; margin: 0; overflow-wrap: anywhere; }
  h2 { font-size: 1.15rem; margin: 1.6rem 0 .4rem; }
  p, figure { margin: .5rem 0; } p, li { overflow-wrap: anywhere; }
  pre { white-space: pre-wrap; overflow-wrap: anywhere; margin: .3rem 0; }
  table { border-collapse: collapse; width: 100%; font-variant-numeric: tabular-nums; }
  th, td { text-align: left; vertical-align: top; padding: .3rem .8rem .3rem 0; border-bottom: 1px solid var(--rule); }
  svg { display: block; min-width: 680px; font-size: 12px; }
  svg text { fill: currentColor; }
  .story { display: grid; grid-template-columns: 4.5rem 1fr; overflow-wrap: anywhere; }
  .output td { font: 13px/1.4 ui-monospace, monospace; padding: .15rem .8rem .15rem 0; overflow-wrap: anywhere; }
  .output td:first-child { white-space: nowrap; } .output td:nth-child(2) { width: 25%; }
  .output td:last-child { white-space: pre-wrap; width: 65%; }
  .output .warn td, .output .bad td { font-weight: bold; }
  .properties td { white-space: nowrap; }
  .properties td:nth-last-child(-n + 2) { white-space: normal; overflow-wrap: anywhere; min-width: 10rem; }
  @media (max-width: 640px) {
    .properties tr { display: flex; flex-wrap: wrap; padding: .3rem 0; border-bottom: 1px solid var(--rule); }
    .properties tr :is(th, td):nth-child(n) { min-width: 0; padding: 0 .6rem 0 0; border: 0; }
    .properties tr > :last-child { order: -1; flex-basis: 100%; }
  }
  .scroll { overflow-x: auto; }
  .ready { color: var(--ready); } .good { color: var(--good); } .bad { color: var(--bad); }
  .warn { color: var(--warn); } .muted { color: var(--muted); }
`,
};

export function htmlPage(title: string, body: Markup): string {
  return html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>${title}</title>
<style>${pageRules}</style>
</head>
<body><main>${body}</main></body>
</html>
`.markup;
}
