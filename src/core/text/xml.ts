/** The content of an element. Fields are written in order, unless they are undefined. */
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

/** The points in which AWS's XML protocols differ. */
interface XmlStyle {
  readonly declaration: string;
  /** the element of a list's items; if absent, a list repeats its own element */
  readonly item?: string;
  readonly formatDate: (date: Date) => string;
  readonly escape: (text: string) => string;
}

const ENTITIES: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
};
/** Characters that XML 1.0 does not allow, even escaped. */
// eslint-disable-next-line no-control-regex
const FORBIDDEN = /[\u0000-\u0008\u000b\u000c\u000e-\u001f\ufffe\uffff]|\p{Surrogate}/gu;
// eslint-disable-next-line no-control-regex
const SPECIAL = /[&<>"\u0000-\u001f\ufffe\uffff]/g;
const DECLARATION = '<?xml version="1.0" encoding="UTF-8"?>\n';

export const QUERY_XML: XmlStyle = {
  declaration: '',
  item: 'member',
  formatDate: (date) => `${date.toISOString().slice(0, 19)}Z`,
  escape: (text) =>
    text.replace(FORBIDDEN, '\ufffd').replace(/[&<>"\r]/g, (one) => ENTITIES[one] ?? '&#xD;'),
};

export const EC2_XML: XmlStyle = { ...QUERY_XML, declaration: DECLARATION, item: 'item' };

export const REST_XML: XmlStyle = {
  declaration: DECLARATION,
  formatDate: (date) => date.toISOString(),
  // Like S3, writes control characters as references, although XML 1.0 forbids most of them. A
  // replacement would name another object; `encoding-type=url` exists for such keys.
  escape: (text) =>
    text.replace(SPECIAL, (one) => ENTITIES[one] ?? `&#x${one.charCodeAt(0).toString(16)};`),
};

export const formatXml = (root: XmlFields, style: XmlStyle): string =>
  style.declaration + formatContent(root, style);

function formatElement(tag: string, value: XmlValue, style: XmlStyle): string {
  if (value === undefined) return '';
  if (isList(value) && !style.item) return formatContent(value, style, tag);
  const content = formatContent(value, style, style.item);
  return tag === UNWRAPPED ? content : `<${tag}>${content}</${tag.split(' ', 1)[0]}>`;
}

function formatContent(value: NonNullable<XmlValue>, style: XmlStyle, item = UNWRAPPED): string {
  if (typeof value !== 'object') return style.escape(String(value));
  if (value instanceof Date) return style.formatDate(value);
  if (isList(value)) return value.map((one) => formatElement(item, one, style)).join('');
  let text = '';
  for (const [tag, field] of Object.entries(value)) text += formatElement(tag, field, style);
  return text;
}

const isList = (value: XmlValue): value is readonly XmlValue[] => Array.isArray(value);
