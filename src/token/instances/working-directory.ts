import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statfsSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { CKA } from '../../core/pkcs11.js';
import { GENERATION_BYTES, splitAttributes, type FileAttribute } from '../keys/object-file.js';
import { hasFreeSpace, prepareTokenDirectory, tokenFolders } from '../softhsm.js';

const SUFFIX = '.object';
const LOCK = '.lock';
/** The name of the file with the token's label, serial number and PINs. */
const TOKEN = 'token';
/** the attribute types under which SoftHSM2 stores the serial number and flags in the token file */
const OS_SERIAL = 0x8000_534a;
const OS_FLAGS = 0x8000_534b;

/**
 * PKCS #11 cannot tell which file a handle refers to. Each object file therefore gets a number,
 * which is stored as tags: one boolean attribute for each bit that is set. Searches can match these
 * attributes, but C_GetAttributeValue does not show them. This constant is the attribute type of
 * the lowest bit.
 */
const FIRST_TAG = 0xcb53_0000;
const BOOLEAN = 1;

/** The attribute type of the tag for one bit of a file's number. */
export const tagType = (bit: number): number => FIRST_TAG + bit;

function encodeTags(number: number): Buffer[] {
  const tags: Buffer[] = [];
  for (let bit = 0; number >>> bit > 0; bit += 1) {
    if (((number >>> bit) & 1) === 0) continue;
    const tag = Buffer.alloc(17);
    tag.writeUInt32BE(tagType(bit), 4);
    tag.writeUInt32BE(BOOLEAN, 12);
    tags.push(tag.fill(0xff, 16));
  }
  return tags;
}

/** Reads the number stored in the last four bytes of an attribute. */
function readNumber(attributes: readonly FileAttribute[], wanted: number): number | undefined {
  const bytes = attributes.find(({ type }) => type === wanted)?.bytes;
  return bytes?.readUInt32BE(bytes.length - 4);
}

/**
 * The SoftHSM2 token directory of one partition while an HSM serves it. In this class's interface,
 * file names have no suffix, and file contents exclude SoftHSM2's generation counter and the tags.
 */
export class WorkingDirectory {
  readonly root: string;
  readonly #folder: string;
  readonly #numbers = new Map<string, number>();
  /** file names by number; the number 0 is never assigned */
  readonly #names: (string | undefined)[] = [undefined];
  readonly #unused: number[] = [];

  constructor(root: string, files: Iterable<readonly [name: string, content: Uint8Array]>) {
    this.root = root;
    this.#folder = join(root, 'tokens', TOKEN);
    prepareTokenDirectory(root);
    let isEmpty = true;
    for (const [name, content] of files) {
      if (isEmpty) mkdirSync(this.#folder, { mode: 0o700 });
      isEmpty = false;
      this.#add(name, content);
    }
  }

  get objectCount(): number {
    return this.#numbers.size;
  }

  /** the number of bits needed for the highest file number */
  get tagBits(): number {
    return 32 - Math.clz32(this.#names.length - 1);
  }

  /** Must be checked before writing, because SoftHSM2 reports no error when the disk is full. */
  get hasFreeSpace(): boolean {
    return hasFreeSpace(statfsSync(this.root));
  }

  /** CK_TOKEN_INFO.flags */
  get tokenFlags(): number {
    return readNumber(this.#parse(TOKEN).attributes, OS_FLAGS) ?? 0;
  }

  findName(number: number): string | undefined {
    return this.#names[number];
  }

  readClass(name: string): number | undefined {
    return readNumber(this.#parse(name).attributes, CKA.CLASS);
  }

  read(name: string): Buffer {
    return Buffer.concat(this.#parse(name).attributes.map(({ bytes }) => bytes));
  }

  /** Finds the object files that SoftHSM2 has created or removed since the last scan. */
  scan(): { added: string[]; removed: string[] } {
    const files = readdirSync(this.#folder).filter((file) => file.endsWith(SUFFIX));
    const present = new Set(files.map((file) => file.slice(0, -SUFFIX.length)));
    const added = [...present].filter((name) => name !== TOKEN && !this.#numbers.has(name));
    const removed = [...this.#numbers.keys()].filter((name) => !present.has(name));
    for (const name of removed) {
      const number = this.#numbers.get(name) as number;
      this.#numbers.delete(name);
      this.#names[number] = undefined;
      this.#unused.push(number);
    }
    for (const name of added) this.#rewrite(name, (attribute) => attribute.bytes);
    return { added, removed };
  }

  /** Changes files as another SoftHSM2 process would, so that running instances notice. */
  update(
    written: readonly (readonly [name: string, content: Uint8Array])[],
    removed: readonly string[],
  ): void {
    for (const name of removed)
      for (const suffix of [SUFFIX, LOCK]) rmSync(this.#path(name, suffix), { force: true });
    this.scan();
    for (const [name, content] of written) {
      if (!existsSync(this.#path(name))) this.#add(name, content);
      else this.#write(name, this.#parse(name).generation + 1, content);
    }
    // SoftHSM2 lists the folder again when this counter changes; the first instance creates it
    const path = join(this.#folder, 'generation');
    if (!existsSync(path)) return;
    const counter = readFileSync(path);
    counter.writeBigUInt64BE(counter.readBigUInt64BE() + 1n);
    writeFileSync(path, counter);
  }

  /** Takes over the token that C_InitToken created, and gives it a serial number of 16 digits. */
  adoptToken(serial: string): void {
    const [folder] = tokenFolders(this.root);
    if (folder !== undefined && folder !== this.#folder) renameSync(folder, this.#folder);
    this.#rewrite(TOKEN, ({ type, bytes }) =>
      type === OS_SERIAL ? bytes.fill(serial, bytes.length - serial.length) : bytes,
    );
  }

  /** Overwrites boolean attributes of an object. */
  setFlags(name: string, flags: ReadonlyMap<number, boolean>): void {
    this.#rewrite(name, ({ type, bytes }) =>
      flags.has(type) ? bytes.fill(flags.get(type) ? 0xff : 0, bytes.length - 1) : bytes,
    );
  }

  remove(): void {
    rmSync(this.root, { recursive: true, force: true });
  }

  /**
   * Rewrites a file and increments its generation counter, which makes SoftHSM2 read the file
   * again.
   */
  #rewrite(name: string, change: (attribute: FileAttribute) => Buffer): void {
    const { generation, attributes } = this.#parse(name);
    this.#write(name, generation + 1, Buffer.concat(attributes.map(change)));
  }

  #add(name: string, content: Uint8Array): void {
    this.#write(name, 1, content);
    // SoftHSM2 fails to destroy an object that has no lock file
    writeFileSync(this.#path(name, LOCK), '', { mode: 0o600 });
  }

  #write(name: string, generation: number, content: Uint8Array): void {
    const head = Buffer.alloc(GENERATION_BYTES);
    head.writeUInt32BE(generation, 4);
    const tags = name === TOKEN ? [] : encodeTags(this.#assignNumber(name));
    writeFileSync(this.#path(name), Buffer.concat([head, content, ...tags]), { mode: 0o600 });
  }

  #assignNumber(name: string): number {
    const number = this.#numbers.get(name) ?? this.#unused.pop() ?? this.#names.length;
    this.#names[number] = name;
    this.#numbers.set(name, number);
    return number;
  }

  #parse(name: string): { generation: number; attributes: FileAttribute[] } {
    const file = readFileSync(this.#path(name));
    const attributes = splitAttributes(file);
    if (!attributes) throw new KeyspanError('HsmDeviceError', 'a file of a token is incomplete');
    return {
      generation: file.readUInt32BE(4),
      attributes: attributes.filter(({ type }) => type < FIRST_TAG),
    };
  }

  #path(name: string, suffix = SUFFIX): string {
    return join(this.#folder, name + suffix);
  }
}
