// Rewrites a backend's links so that they lead through the proxy again.
// Source of the rules: Kubernetes, apimachinery's util/proxy transport.

import { Transform } from 'node:stream';
import { Tokenizer } from 'htmlparser2';
import { proxyLimits } from '../../../cluster/limits/proxy.ts';

export interface LinkContext {
  readonly prefix: string;
  /** `host:port` of the backend, and of the API as the client named it. */
  readonly backendHost: string;
  readonly clientHost: string;
}

/** Relative links and links to other hosts stay as they are. */
export function rewriteLink(link: string, { prefix, backendHost, clientHost }: LinkContext): string {
  const [origin = '', host] = /^(?:[a-z][a-z\d+.-]*:)?\/\/([^/?#]*)/i.exec(link) ?? [];
  const path = link.slice(origin.length);
  if (!path.startsWith('/') || (host !== undefined && host !== backendHost && host !== clientHost)) return link;
  // A plain HTTP backend names the API with its own scheme. Following that would send credentials unencrypted.
  const keepsOrigin = host === clientHost && !/^http:/i.test(origin);
  return `${keepsOrigin ? origin : ''}${path.startsWith(prefix) ? '' : prefix}${path}`;
}

const tagsByLinkAttribute: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries({
    action: ['form'],
    background: ['body'],
    cite: ['blockquote', 'del', 'ins', 'q'],
    classid: ['object'],
    codebase: ['applet', 'object'],
    data: ['object'],
    formaction: ['button', 'input'],
    href: ['a', 'area', 'base', 'link'],
    icon: ['command'],
    longdesc: ['frame', 'iframe', 'img'],
    manifest: ['html'],
    poster: ['video'],
    profile: ['head'],
    usemap: ['img', 'input', 'object'],
    src: ['audio', 'embed', 'frame', 'iframe', 'img', 'input', 'script', 'source', 'video'],
  }),
);

/** Changes the links and no other byte. Reading as Latin-1 keeps any ASCII-based encoding intact. */
export function htmlRewriter(context: LinkContext): Transform {
  // The tokenizer's positions count from the start of the page. `held` starts at `released`.
  let held = '',
    released = 0,
    output = '';
  let tag = '',
    isLink = false,
    value: { start: number; end: number } | null = null;
  const nameAt = (start: number, end: number): string =>
    start < released ? '' : held.slice(start - released, end - released).toLowerCase();
  const ignore = (): void => undefined;

  function release(end: number, change = (text: string): string => text): void {
    if (end <= released) return;
    const text = held.slice(0, end - released);
    output += change(text);
    held = held.slice(text.length);
    released += text.length;
  }

  const tokenizer = new Tokenizer(
    { decodeEntities: false },
    {
      onopentagname(start, end) {
        tag = nameAt(start, end);
      },
      onattribname(start, end) {
        isLink = tagsByLinkAttribute.get(nameAt(start, end))?.includes(tag) ?? false;
      },
      onattribdata(start, end) {
        value = { start: value?.start ?? start, end };
      },
      onattribend() {
        if (isLink && value !== null && value.start >= released) {
          release(value.start);
          release(value.end, (link) => rewriteLink(link, context));
        }
        value = null;
      },
      ontext: (_, end) => release(end),
      onopentagend: (end) => release(end + 1),
      onclosetag: (_, end) => release(end + 1),
      onselfclosingtag: (end) => release(end + 1),
      oncomment: (_, end) => release(end + 1),
      onattribentity: ignore,
      ontextentity: ignore,
      oncdata: ignore,
      ondeclaration: ignore,
      onprocessinginstruction: ignore,
      onend: ignore,
    },
  );

  return new Transform({
    transform(chunk: Buffer, _encoding, done) {
      const text = chunk.toString('latin1');
      held += text;
      output = '';
      tokenizer.write(text);
      if (held.length > proxyLimits.htmlTagBytesMax) release(Infinity);
      done(null, Buffer.from(output, 'latin1'));
    },
    flush: (done) => done(null, Buffer.from(held, 'latin1')),
  });
}
