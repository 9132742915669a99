// Fetches a URL outside the cluster, through the host's proxy, with bounds on time, size and redirects.

import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { unescape } from 'node:querystring';
import { proxyForUrl } from './proxy-settings.ts';
import type { Environment } from './proxy-settings.ts';
import { startRequest, userAgent } from './request.ts';

export interface FetchOptions {
  readonly method?: string | undefined;
  /** With lower-case names. */
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly body?: string | Uint8Array | undefined;
  /** PEM certificates to trust instead of the host's. */
  readonly ca?: string | undefined;
  /** For the whole call, with its redirects and the answer's body. */
  readonly timeoutMs?: number;
  readonly bodyBytesMax?: number;
  /** With 0, a redirect is returned like any other answer. */
  readonly redirectsMax?: number;
  readonly signal?: AbortSignal | undefined;
  /** Names the proxy. `{}` connects directly. */
  readonly env?: Environment;
}

export interface Fetched {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

/** Resolves with any status. A URL's path and login may be secrets, so errors never repeat them. */
export function fetchUrl(address: string, options: FetchOptions = {}): Promise<Fetched> {
  return withDeadline(options, async (signal) => {
    const response = await finalResponse(address, options, signal);
    const { statusCode: status = 0, headers } = response;
    return { status, headers, body: await readBody(response, options.bodyBytesMax ?? 1024 * 1024) };
  });
}

/** Like `fetchUrl`, but the caller reads or destroys the body, and `timeoutMs` ends with the headers. */
export function openUrl(address: string, options: Omit<FetchOptions, 'bodyBytesMax'>): Promise<IncomingMessage> {
  return withDeadline(options, (signal) => finalResponse(address, options, signal));
}

async function withDeadline<T>(options: FetchOptions, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const deadline = new AbortController();
  const timer = setTimeout(() => deadline.abort(), options.timeoutMs ?? 10_000).unref();
  try {
    return await work(AbortSignal.any([deadline.signal, options.signal ?? deadline.signal]));
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException;
    // Where a name has several addresses, the error has a code and no message.
    throw Object.assign(new Error(deadline.signal.aborted ? 'no answer in time' : message || code), { code });
  } finally {
    clearTimeout(timer);
  }
}

async function finalResponse(address: string, options: FetchOptions, signal: AbortSignal): Promise<IncomingMessage> {
  const { redirectsMax = 10, env = process.env, ca } = options;
  let call: Call = {
    url: httpUrl(address),
    method: options.method ?? 'GET',
    headers: options.headers ?? {},
    body: options.body,
  };
  for (let redirects = 0; ; redirects++) {
    const response = await send(call, { signal, env, ca });
    const { statusCode: status = 0, headers } = response;
    if (redirectsMax === 0 || headers.location === undefined || ![301, 302, 303, 307, 308].includes(status)) {
      return response;
    }
    response.destroy();
    if (redirects === redirectsMax) throw new Error(`stopped after ${redirectsMax} redirects`);
    call = redirected(call, status, headers.location);
  }
}

interface Call {
  readonly url: URL;
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: FetchOptions['body'];
}

function httpUrl(text: string, base?: URL): URL {
  const url = URL.parse(text, base?.href);
  if (url?.protocol === 'https:' || url?.protocol === 'http:') return url;
  throw new Error(base === undefined ? 'not an http or https URL' : 'redirected to what is not an http or https URL');
}

function send(
  { url, method, headers, body }: Call,
  { signal, env, ca }: { signal: AbortSignal; env: Environment; ca: string | undefined },
): Promise<IncomingMessage> {
  const login = Buffer.from(`${unescape(url.username)}:${unescape(url.password)}`).toString('base64');
  const all = {
    'user-agent': userAgent,
    ...(url.username === '' && url.password === '' ? {} : { authorization: `Basic ${login}` }),
    ...headers,
    ...(body === undefined ? {} : { 'content-length': Buffer.byteLength(body) }),
  };
  return new Promise((resolve, reject) => {
    startRequest(url, { method, headers: all, signal, proxy: proxyForUrl(url, env), tls: { ca } })
      .on('response', resolve)
      .on('error', reject)
      .end(body);
  });
}

/** As browsers do: only 307 and 308 repeat a body, and credentials stay with their origin. */
function redirected(call: Call, status: number, location: string): Call {
  const url = httpUrl(location, call.url),
    headers = { ...call.headers };
  if (call.url.protocol === 'https:' && url.protocol !== 'https:') throw new Error('redirected from https to http');
  if (url.origin !== call.url.origin) for (const name of ['authorization', 'cookie', 'host']) delete headers[name];
  if (status >= 307 || call.method === 'HEAD') return { ...call, url, headers };
  delete headers['content-type'];
  return { url, method: 'GET', headers, body: undefined };
}

async function readBody(response: IncomingMessage, bytesMax: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    if ((bytes += chunk.length) > bytesMax) throw new Error(`the answer is larger than ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
