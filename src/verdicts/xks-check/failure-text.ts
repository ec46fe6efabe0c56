// The details of the clauses that failed.
import { count } from '../analysis/record-text.js';
import { formatFinding } from '../finding-text.js';
import type { ReportedExchange } from './exchange.js';
import type { Failure } from './judge.js';

const COLUMNS = 100;
const LABEL_COLUMNS = 'Expected: '.length;
const VALUE_COLUMNS = COLUMNS - LABEL_COLUMNS;
const LONG_VALUE = /[\w+/=-]{100,}/g;
const KEPT_CHARS = 24;
const RESPONSE_CHARS = 700;

function pack(pieces: readonly string[], columns: number): string[] {
  const lines: string[] = [];
  let current = '';
  for (const piece of pieces) {
    if (current !== '' && (current + piece).trimEnd().length > columns) {
      lines.push(current);
      current = '';
    }
    current += piece;
  }
  return current === '' ? lines : [...lines, current];
}

const wrap = (text: string, columns = COLUMNS): string[] => pack(text.split(/(?<= )/), columns);

/** Breaks only between fields, so that the lines are still JSON. */
const wrapJson = (text: string): string[] => pack(text.split(/(?<=,)(?= ?"\w+":)/), VALUE_COLUMNS);

const cut = (text: string, chars: number): string =>
  text.length > chars ? `${text.slice(0, chars)}…[${text.length - chars} more characters]` : text;

const shorten = (text: string): string =>
  text.replaceAll(LONG_VALUE, (value) => cut(value, KEPT_CHARS));

const joinLines = (text: string): string => text.trim().replaceAll(/\r?\n\s*/g, ' ');

const label = (name: string, lines: readonly string[]): string[] =>
  lines.map((line, index) => (index === 0 ? `${name}:` : '').padEnd(LABEL_COLUMNS) + line);

const labelText = (name: string, ...texts: readonly string[]): string[] =>
  label(
    name,
    texts.flatMap((text) => wrap(shorten(text), VALUE_COLUMNS)),
  );

function formatRequest({ request, sent }: ReportedExchange): string[] {
  if (!request) return [sent];
  const headers = Object.entries(request.headers).map(([name, value]) => `${name}: ${value}`);
  return [`${request.method} ${request.url}`, ...headers, ...wrapJson(shorten(request.body))];
}

function formatResponse({ response, answered = 'no readable answer' }: ReportedExchange): string[] {
  if (!response) return [answered];
  const { status, contentType = 'no Content-Type' } = response;
  const body = joinLines(shorten(response.body));
  return [`${status} (${contentType})`, ...wrapJson(cut(body, RESPONSE_CHARS))];
}

function needsShortening(exchange: ReportedExchange, expected: string): boolean {
  const { request, changes = [], response } = exchange;
  const body = response?.body ?? '';
  const texts = [request?.body ?? '', ...changes, expected, body];
  return texts.some((text) => shorten(text) !== text) || joinLines(body).length > RESPONSE_CHARS;
}

function formatEvidence({ reason, exchange, expected }: Failure): string[] {
  if (!exchange) return wrap(reason);
  const lines = [
    ...wrap(reason),
    ...label('Sent', formatRequest(exchange)),
    ...labelText('Changed', ...(exchange.changes ?? [])),
    ...labelText('Expected', expected),
    ...label('Received', formatResponse(exchange)),
  ];
  if (needsShortening(exchange, expected))
    lines.push('Long values are shortened here. --report FILE saves them in full.');
  return lines;
}

/** Leaves out what an earlier failure has shown already. */
function formatBriefEvidence({ reason, exchange }: Failure, earlier: Failure): string[] {
  return [
    ...wrap(reason),
    ...labelText('Sent', `the request of [${earlier.id}], with the change below as its only fault`),
    ...labelText('Changed', ...(exchange?.changes ?? [])),
  ];
}

/** @param all the failures that are printed together with this one */
export function formatFailure(failure: Failure, all: readonly Failure[] = []): string[] {
  const { id, title, why, fix } = failure;
  const earlier = all.find((other) => other.id === failure.resembles);
  const seen = earlier ? formatBriefEvidence(failure, earlier) : formatEvidence(failure);
  const others = all.filter(({ groupedWith }) => groupedWith === id).map((other) => other.id);
  if (others.length > 0)
    seen.push(
      ...wrap(
        `${count(others.length, 'more clause')} failed in the same way: ${others.join(', ')}.`,
      ),
    );
  return formatFinding({ severity: 'Failed', id, title, seen, why: wrap(why), fix: wrap(fix) });
}

/** Ends each failure with an empty line. */
export const formatFailures = (failures: readonly Failure[]): string[] =>
  failures
    .filter(({ groupedWith }) => groupedWith === undefined)
    .flatMap((failure) => [...formatFailure(failure, failures), '']);
