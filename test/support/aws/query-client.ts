import { wire } from './aws-request.js';
import { signedHeaders, type SigningOptions } from './sigv4-signer.js';

const VERSIONS = { iam: '2010-05-08', sts: '2011-06-15', ec2: '2016-11-15' } as const;

type Value = string | number | boolean | readonly (string | Readonly<Record<string, string>>)[];
export type QueryParams = Readonly<Record<string, Value>>;

/** An IAM or STS error, with AWS's error code. */
export class QueryError extends Error {
  readonly code: string;

  constructor(code: string, message: string) {
    super(message);
    this.code = code;
  }
}

/** An XML response, whose elements are read by name. */
export class QueryAnswer {
  readonly #xml: string;

  constructor(xml: string) {
    this.#xml = xml;
  }

  /** The text of each element with this name, in order. */
  all(name: string): string[] {
    const found = this.#xml.matchAll(new RegExp(`<${name}>([^<]*)</${name}>`, 'g'));
    return Array.from(found, ([, text = '']) => unescape(text));
  }

  one(name: string): string {
    const [text, ...more] = this.all(name);
    if (text === undefined || more.length > 0)
      throw new Error(`expected exactly one ${name}: ${this.#xml}`);
    return text;
  }

  /** Parses a policy, which the response contains URL-encoded. */
  document(name: string): unknown {
    return JSON.parse(decodeURIComponent(this.one(name)));
  }

  /** The tags in the response. */
  tags(): Record<string, string> {
    const values = this.all('Value');
    return Object.fromEntries(this.all('Key').map((key, at) => [key, values[at] ?? '']));
  }
}

const unescape = (text: string): string =>
  text
    .replaceAll('&lt;', '<')
    .replaceAll('&gt;', '>')
    .replaceAll('&quot;', '"')
    .replaceAll('&amp;', '&');

/**
 * Calls IAM or STS in the format that AWS's SDK for Go sends.
 * @throws QueryError
 */
export async function query(
  url: string,
  service: keyof typeof VERSIONS,
  action: string,
  params: QueryParams = {},
  who: SigningOptions = {},
): Promise<QueryAnswer> {
  const form = new URLSearchParams({ Action: action, Version: VERSIONS[service] });
  for (const [name, value] of Object.entries(params)) {
    if (typeof value !== 'object') form.append(name, String(value));
    else value.forEach((item, at) => appendItem(form, `${name}.member.${at + 1}`, item));
  }
  const body = form.toString();
  const headers = {
    host: new URL(url).host,
    'content-type': 'application/x-www-form-urlencoded',
  };
  const request = { method: 'POST', path: '/', headers, body };
  const signed = await signedHeaders(request, { ...who, service });
  const { status, text } = await wire(`${url}/`, { method: 'POST', headers: signed, body });
  const answer = new QueryAnswer(text);
  if (status === 200) return answer;
  throw new QueryError(answer.one('Code'), answer.one('Message'));
}

function appendItem(
  form: URLSearchParams,
  name: string,
  item: string | Readonly<Record<string, string>>,
): void {
  if (typeof item === 'string') form.append(name, item);
  else for (const [member, value] of Object.entries(item)) form.append(`${name}.${member}`, value);
}
