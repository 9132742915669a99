// Turns a message into the request that its receiver shows. The URL tells which receiver that is. Slack and Mattermost
// take the message as it is, and so does any receiver that isn't known.

import { utf8ToBytes } from '@noble/hashes/utils.js';
import { notificationLimits } from '../../../cluster/limits/notifications.ts';
import { shortened } from './message.ts';
import type { Message } from './message.ts';

const { discord, teams, ntfy } = notificationLimits;

/** What the formats read of a message. They pass its other fields on. */
export type Content = Omit<Message, 'cluster'>;

export interface Post {
  /** With the query. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body: object;
}

const discordHost = /(^|\.)discord(app)?\.com$/;
/** The suffix asks for Slack's format, which has the same limit. */
const discordPath = /^(\/api(?:\/v\d+)?\/webhooks\/\d+\/[\w-]+)(?:\/slack)?\/?$/;
/** A workflow's host differs by cloud, and has changed before. */
const teamsPath = /\/workflows\/.+\/triggers\/manual\/paths\/invoke\/?$/;
const ntfyPath = /^\/[\w-]{1,64}$/;

export function postOf(url: URL, message: Content): Post {
  const path = url.pathname + url.search;
  const webhookPath = discordHost.test(url.hostname) ? discordPath.exec(url.pathname)?.[1] : undefined;
  if (webhookPath !== undefined) return discordPost(webhookPath, url.search, message);
  if (teamsPath.test(url.pathname)) return { path, body: fitted(withCard(message), teams.bodyBytesMax) };
  if (ntfyPath.test(url.pathname)) return ntfyPost(url, message);
  return { path, body: message };
}

function discordPost(path: string, search: string, { text }: Content): Post {
  const query = new URLSearchParams(search);
  // Otherwise Discord answers with success before it has saved the message.
  query.set('wait', 'true');
  const body = { content: shortened(text, discord.textCharsMax), allowed_mentions: { parse: [] } };
  return { path: `${path}?${query}`, body };
}

/** Teams' own workflows post the card. One that the owner wrote may read the other fields. */
function withCard(message: Content): Content & { readonly type: string; readonly attachments: readonly object[] } {
  const [heading = '', ...items] = message.text.split('\n');
  const paragraphs = items.length === 0 ? [heading] : [heading, items.join('\r')];
  const body = paragraphs.map((text) => ({ type: 'TextBlock', text, wrap: true }));
  const content = {
    $schema: 'http://adaptivecards.io/schemas/adaptive-card.json',
    type: 'AdaptiveCard',
    version: '1.2',
    body,
  };
  const attachment = { contentType: 'application/vnd.microsoft.card.adaptive', contentUrl: null, content };
  return { ...message, type: 'message', attachments: [attachment] };
}

/**
 * ntfy runs on any host, so a URL only shows that it could be a topic. The body therefore stays the usual JSON, and
 * headers that other receivers ignore make ntfy show its `text`. They would override a template in the URL.
 */
function ntfyPost({ pathname, search, searchParams }: URL, message: Content): Post {
  const hasTemplate = ['x-template', 'template', 'tpl'].some((name) => searchParams.has(name));
  return {
    path: pathname + search,
    headers: hasTemplate ? {} : { 'x-template': 'yes', 'x-message': '{{.text}}' },
    body: fitted({ ...message, text: shortenedToBytes(message.text, ntfy.textBytesMax) }, ntfy.bodyBytesMax),
  };
}

function shortenedToBytes(text: string, bytesMax: number): string {
  if (utf8ToBytes(text).length <= bytesMax) return text;
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(bytesMax - utf8ToBytes('…').length));
  return `${text.slice(0, read)}…`;
}

/** Halves the lists until the JSON fits. The first problems and the latest releases stay. */
function fitted(message: Content, bytesMax: number): Content {
  const count = ({ problems, releases = [] }: Content): number => problems.length + releases.length;
  if (count(message) === 0 || utf8ToBytes(JSON.stringify(message)).length <= bytesMax) return message;
  const { problems, releases, omitted = 0 } = message;
  const half = {
    ...message,
    problems: problems.slice(0, Math.floor(problems.length / 2)),
    ...(releases && { releases: releases.slice(Math.ceil(releases.length / 2)) }),
  };
  return fitted({ ...half, omitted: omitted + count(message) - count(half) }, bytesMax);
}
