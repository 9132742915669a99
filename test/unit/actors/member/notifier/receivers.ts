// Mocks of the services that show notifications. Each takes a request, and returns its answer and the text that people
// would see, if any.

const bytes = (text) => Buffer.byteLength(text);

function jsonOf({ headers, body }) {
  if (headers['content-type'] !== 'application/json') return null;
  try {
    return JSON.parse(body);
  } catch {
    return null;
  }
}

/** Source: Slack's "Changes to errors for incoming webhooks", and "Truncating really long messages". */
export function slack(request) {
  if (request.url.pathname !== '/services/T1/B1/secret') return { status: 404, answer: 'channel_not_found' };
  const text = jsonOf(request)?.text;
  if (!text) return { status: 400, answer: 'invalid_payload' };
  return { status: 200, answer: 'ok', shown: text.slice(0, 40_000) };
}

/** Source: Mattermost's "Incoming webhooks". A post holds 16,383 characters. */
export function mattermost(request) {
  if (request.url.pathname !== '/hooks/secret') return { status: 404 };
  const text = jsonOf(request)?.text;
  if (!text) return { status: 400 };
  return { status: 200, answer: 'ok', shown: text.slice(0, 16_383) };
}

/** Source: Discord's "Execute Webhook" and its JSON error codes. Thread 404 stands for a message that isn't saved. */
export function discord(request) {
  const { pathname, searchParams } = request.url;
  const route = /^\/api(?:\/v10)?\/webhooks\/1\/secret(\/slack)?$/.exec(pathname);
  if (route === null) return { status: 404, answer: { code: 10015 } };
  const isSlack = route[1] !== undefined;
  const content = jsonOf(request)?.[isSlack ? 'text' : 'content'];
  if (!content) return { status: 400, answer: { code: 50006 } };
  if (content.length > 2_000) return { status: 400, answer: { code: 50035 } };
  const waits = (searchParams.get('wait') ?? String(isSlack)) === 'true';
  if (searchParams.get('thread_id') === '404') return { status: waits ? 400 : 204 };
  return waits ? { status: 200, answer: { content }, shown: content } : { status: 204, shown: content };
}

/**
 * Source: Microsoft's "Create and send messages", and the limits of its Teams connector. The workflow answers first, and
 * then posts each card in `attachments`. A TextBlock without `wrap` shows only the start of its text.
 */
export function teams(request) {
  if (!request.url.search.endsWith('&sp=%2Ftriggers%2Fmanual%2Frun&sv=1.0&sig=secret')) return { status: 401 };
  const { type, attachments = [] } = jsonOf(request) ?? {};
  const blocks = attachments
    .filter(({ contentType }) => contentType === 'application/vnd.microsoft.card.adaptive')
    .flatMap(({ content }) => (content.type === 'AdaptiveCard' && content.version ? content.body : []))
    .filter((block) => block.type === 'TextBlock' && block.wrap);
  if (type !== 'message' || blocks.length === 0 || bytes(request.body) > 28_000) return { status: 202 };
  return { status: 202, shown: blocks.map(({ text }) => text.replaceAll('\r', '\n')).join('\n') };
}

/** Source: ntfy's "Publishing", and its server's limits. This one allows no attachments, and fills in only plain fields. */
export function ntfy({ url, headers, body }) {
  const error = (code) => ({ status: Math.floor(code / 100), answer: { code } });
  const published = (message) => ({ status: 200, answer: { event: 'message', message }, shown: message });
  const parameter = (...names) =>
    [...names.map((name) => headers[name]), ...names.map((name) => url.searchParams.get(name))].find(Boolean);
  if (!/^\/[\w-]{1,64}$/.test(url.pathname)) return error(40401);
  if (url.pathname === '/protected' && headers.authorization !== `Basic ${btoa(':tk_secret')}`) return error(40301);
  if (!parameter('x-template', 'template', 'tpl')) return bytes(body) < 4_096 ? published(body) : error(40014);
  if (bytes(body) >= 131_072) return error(41303);
  const fields = JSON.parse(body);
  const message = parameter('x-message', 'message', 'm').replace(/\{\{\.(\w+)\}\}/g, (_, name) => fields[name]);
  return bytes(message) > 4_096 ? error(40041) : published(message);
}
