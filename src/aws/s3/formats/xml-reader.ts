import { isUtf8 } from 'node:buffer';
import { SaxesParser } from 'saxes';
import { LIMITS } from '../../../core/limits.js';
import { S3Error } from '../errors.js';
import { UNWRAPPED, type XmlValue } from './xml-writer.js';

/** An element of a request. Its readers refuse whatever they were not told to expect. */
export class XmlElement {
  readonly name: string;
  readonly children: XmlElement[] = [];
  /** the text directly inside it, exactly as written */
  content = '';

  constructor(name: string) {
    this.name = name;
  }

  /** @throws MalformedXML if it contains text or other elements than these */
  only(...names: readonly string[]): this {
    const other = this.children.find(({ name }) => !names.includes(name));
    if (other) throw malformedXml(`${this.name} cannot contain ${other.name}`);
    if (this.content.trim() !== '') throw malformedXml(`${this.name} cannot contain text`);
    return this;
  }

  all(name: string): XmlElement[] {
    return this.children.filter((child) => child.name === name);
  }

  /** @throws MalformedXML if there are several */
  find(name: string): XmlElement | undefined {
    const [first, second] = this.all(name);
    if (second) throw malformedXml(`${name} must appear only once in ${this.name}`);
    return first;
  }

  require(name: string): XmlElement {
    const child = this.find(name);
    if (child) return child;
    throw malformedXml(`${this.name} must contain ${name}`);
  }

  get text(): string {
    if (this.children.length === 0) return this.content;
    throw malformedXml(`${this.name} must contain only text`);
  }

  choice<const T extends string>(...choices: readonly T[]): T {
    const choice = choices.find((one) => one === this.text.trim());
    if (choice !== undefined) return choice;
    throw malformedXml(`${this.name} must be one of ${choices.join(', ')}`);
  }

  get integer(): number {
    if (/^-?\d{1,15}$/.test(this.text.trim())) return Number(this.text);
    throw malformedXml(`${this.name} must be an integer`);
  }

  /** Its content, to be written back. Elements keep their order. */
  get value(): XmlValue {
    if (this.children.length === 0) return this.content;
    return { [UNWRAPPED]: this.children.map(({ name, value }) => ({ [name]: value })) };
  }

  get flag(): boolean {
    return this.choice('true', 'false') === 'true';
  }
}

export function malformedXml(reason: string): S3Error {
  const { message } = new S3Error('MalformedXML');
  return new S3Error('MalformedXML', `${message}: ${reason.slice(0, 200)}`);
}

/**
 * Parses a document without a DTD, so that no entity is ever expanded.
 * @param roots the names that its root element may have
 * @throws MalformedXML
 */
export function parseXml(bytes: Buffer, ...roots: readonly string[]): XmlElement {
  if (!isUtf8(bytes)) throw malformedXml('the document is not UTF-8');
  const document = new XmlElement('the document');
  try {
    createParser(document).write(bytes.toString('utf8')).close();
  } catch (error) {
    throw error instanceof S3Error ? error : malformedXml((error as Error).message);
  }
  return document.only(...roots).children[0] as XmlElement;
}

function createParser(document: XmlElement): SaxesParser {
  const parser = new SaxesParser();
  const path = [document];
  let count = 0;
  const addText = (text: string): void => void ((path.at(-1) as XmlElement).content += text);
  parser.on('doctype', () => {
    throw malformedXml('a document type declaration is not allowed');
  });
  parser.on('opentag', ({ name, attributes }) => {
    const isAllowed = (one: string): boolean =>
      one.startsWith('xmlns') || (name === 'Grantee' && one === 'xsi:type');
    const other = Object.keys(attributes).find((one) => !isAllowed(one));
    if (other) throw malformedXml(`the attribute ${other} is not allowed`);
    count += 1;
    if (path.length > LIMITS.s3_xml_depth_max) throw malformedXml('it is nested too deeply');
    if (count > LIMITS.s3_xml_elements_max) throw malformedXml('it has too many elements');
    const element = new XmlElement(name);
    path.at(-1)?.children.push(element);
    path.push(element);
  });
  parser.on('closetag', () => void path.pop());
  parser.on('text', addText);
  parser.on('cdata', addText);
  return parser;
}
