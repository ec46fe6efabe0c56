/** The content of an element. Fields are written in order, and a list repeats its element. */
export type XmlValue =
  | string
  | number
  | boolean
  | Date
  | undefined
  | XmlFields
  | readonly XmlValue[];

/** An element's name may be followed by a space and its attributes. */
export interface XmlFields {
  readonly [name: string]: XmlValue;
}

/** The name of a field whose content has no element around it, for lists of mixed elements. */
export const UNWRAPPED = '';

const NAMESPACE = 'http://s3.amazonaws.com/doc/2006-03-01/';

/** Formats a response of S3. */
export const formatResult = (root: string, content: XmlValue, namespace = NAMESPACE): string =>
  formatDocument({ [`${root} xmlns="${namespace}"`]: content });

export const formatDocument = (root: XmlFields): string =>
  `<?xml version="1.0" encoding="UTF-8"?>\n${formatFields(root)}`;

function formatFields(fields: XmlFields): string {
  let text = '';
  for (const [name, value] of Object.entries(fields)) text += formatElement(name, value);
  return text;
}

function formatElement(tag: string, value: XmlValue): string {
  if (value === undefined) return '';
  if (isList(value)) return value.map((item) => formatElement(tag, item)).join('');
  if (tag === UNWRAPPED) return formatFields(value as XmlFields);
  const name = tag.includes(' ') ? tag.slice(0, tag.indexOf(' ')) : tag;
  if (value instanceof Date) return `<${tag}>${value.toISOString()}</${name}>`;
  return `<${tag}>${typeof value === 'object' ? formatFields(value) : escape(value)}</${name}>`;
}

const isList = (value: XmlValue): value is readonly XmlValue[] => Array.isArray(value);

const ENTITIES: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
};
// eslint-disable-next-line no-control-regex
const SPECIAL = /[&<>"\u0000-\u001f\ufffe\uffff]/g;

/**
 * Like S3, writes control characters as references, although XML 1.0 forbids most of them. A
 * replacement would name another object; `encoding-type=url` exists for such keys.
 */
const escape = (value: string | number | boolean): string =>
  String(value).replace(SPECIAL, (one) => ENTITIES[one] ?? `&#x${one.charCodeAt(0).toString(16)};`);
