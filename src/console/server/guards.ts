import { createHash, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import { isLoopback } from '../../core/network/server.js';

/** Sent with every response. There are no CORS headers, so other origins can read nothing. */
export const SECURITY_HEADERS = {
  'content-security-policy': [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
  ].join('; '),
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  'cache-control': 'no-store',
} as const;

const HOST = /^(?:\[([\da-f:.]+)\]|([\w.-]+))(?::\d{1,5})?$/;

/**
 * Whether a request is addressed to the console, and not to another site's name that was made to
 * resolve to this machine (DNS rebinding). The port is not compared, because tunnels and containers
 * change it.
 * @param names further host names; undefined if the console listens only on loopback
 */
export function isOwnHost(host: string | undefined, names: readonly string[] | undefined): boolean {
  const [, ipv6, name = ipv6 ?? ''] = HOST.exec(host?.toLowerCase() ?? '') ?? [];
  if (isIP(name) !== 0) return names !== undefined || isLoopback(name);
  return name === 'localhost' || (names ?? []).some((one) => one.toLowerCase() === name);
}

/** Browsers name the page that made a request. Other clients send no origin. */
export function isSameOrigin({ headers: { origin, host } }: IncomingMessage): boolean {
  return origin === undefined || origin === `http://${host}` || origin === `https://${host}`;
}

const digest = (text: string): Buffer => createHash('sha256').update(text).digest();

export const hasSecret = ({ headers }: IncomingMessage, secret: string): boolean =>
  timingSafeEqual(digest(headers.authorization ?? ''), digest(`Bearer ${secret}`));
