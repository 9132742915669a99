// Keeps lists and registers on its volume, behind a login. Its argument names the mistake that it makes, if any.

import { randomUUID } from 'node:crypto';
import { appendFileSync, existsSync, fsyncSync, openSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';

const mistake = process.argv[2] ?? '';
const isRestart = existsSync('/data/log');
const log = isRestart ? [...readFileSync('/data/log', 'utf8').matchAll(/<(\w+) (\w+)>/g)] : [];
const entries = log.map(([, key, value]) => ({ key, value, atMs: -Infinity }));
const sessions = new Set();
const token = `a&b="${randomUUID()}"`;
const waiting = [];
const loginsAtMs = [];
let adds = 0;
let lastJob = Promise.resolve();
appendFileSync('/data/log', '', { flush: true });
fsyncSync(openSync('/data'));

function store(key, value) {
  appendFileSync('/data/log', `<${key} ${value}>`, { flush: mistake !== 'unsynced' });
  entries.push({ key, value, atMs: performance.now() });
}

/** Mistakes wait for a restart, so that the first try passes. */
const errs = (name) => mistake === name && isRestart;

function list(key, view) {
  const isBehind = errs('replica') && Math.random() < 0.5;
  const isShown = (entry) => {
    if (isBehind) return entry.atMs > 0;
    if (errs('stale') || mistake === 'slow') return entry.atMs < performance.now() - 300;
    return !(errs('partial') && view === 'copy' && entry.atMs > 0 && entry.atMs < 2_000);
  };
  const own = entries.filter((entry) => (entry.key === key || errs('foreign')) && isShown(entry));
  const all = own.map(({ value }) => value);
  return (mistake === 'sorted' ? all.sort() : all).slice(0, { paged: 5, 'large pages': 20 }[mistake] ?? Infinity);
}

function add(key, value) {
  if (errs('stuck')) return;
  if (mistake.endsWith('worker'))
    return void (lastJob = lastJob.then(() => sleep(2_000)).then(() => store(key, value)));
  if (errs('late repeat')) setTimeout(() => store(key, value), 25_000);
  // The worker sleeps until a job comes after the load has ended.
  if (errs('asleep') && performance.now() < 15_000) return void waiting.push({ key, value });
  for (const job of waiting.splice(0)) store(job.key, job.value);
  store(key, value);
  if (errs('doubled') || mistake === 'always doubled') store(key, value);
}

function logIn(form, response) {
  loginsAtMs.push(performance.now());
  if (mistake === 'few logins' && loginsAtMs.at(-2) > performance.now() - 60_000) return void response.writeHead(429);
  const session = `session=${randomUUID()}`;
  if (form.get('token') === token) sessions.add(session);
  return void response.writeHead(303, { location: '/', 'set-cookie': `${session}; HttpOnly` });
}

async function answer({ method, url, headers }, body, response) {
  const [, view, key] = url.split('/');
  const form = new URLSearchParams(body);
  if (view === 'login' && method === 'GET') return `<input name="token" value='${token.replace('&', '&amp;')}'>`;
  if (view === 'login') return logIn(form, response);
  if (!sessions.has(headers.cookie)) return void response.writeHead(303, { location: `/login?next=${url}` });
  if (errs('failing')) return void response.writeHead(500);
  if (view === 'register' && form.has('from') && form.get('from') !== list(key).at(-1))
    return void response.writeHead(409);
  if (errs('read-only') && method === 'POST') return void response.writeHead(500);
  if (mistake === 'not found' && method === 'GET' && list(key).length === 0) return void response.writeHead(404);
  if (method === 'GET') return JSON.stringify({ items: list(key, view).slice(view === 'register' ? -1 : 0) });
  add(key, form.get('value'));
  adds += 1;
  // The first try makes eleven.
  if (mistake === 'unanswering worker' && adds > 13 && adds < 25) return void response.writeHead(500);
  await sleep(1);
  return void response.writeHead(303, { location: `/lists/${key}` });
}

createServer(async (request, response) => {
  const body = await text(request).catch(() => undefined);
  if (mistake === 'gzip') response.setHeader('content-encoding', 'gzip');
  const answered = body === undefined ? undefined : await answer(request, body, response);
  response.end(mistake === 'gzip' && answered ? gzipSync(answered) : answered);
}).listen(8080);

process.on('SIGTERM', () => process.exit(0));
