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
import { KeyspanError } from '../../../core/errors.js';
import { tryOr } from '../../../core/fallback.js';
import { CKA, CKF } from '../../../core/pkcs11.js';
import { GENERATION_BYTES, splitAttributes, type FileAttribute } from '../keys/object-file.js';
import { prepareTokenDirectory, tokenFolders } from '../softhsm.js';
import { ExpectedFiles, readVersion } from './expected-files.js';
import { hasFreeSpace } from '../../../core/files/free-space.js';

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
 * Leaves out what SoftHSM2 changes without being asked to: the generation counter, and the token's
 * flags that record a wrong PIN.
 */
function selectContent(path: string, file: Buffer): Uint8Array {
  if (!path.endsWith(TOKEN + SUFFIX)) return file.subarray(GENERATION_BYTES);
  const copy = Buffer.from(file);
  const flags = splitAttributes(copy)?.find(({ type }) => type === OS_FLAGS)?.bytes;
  const wrongPin = CKF.USER_PIN_COUNT_LOW | CKF.SO_PIN_COUNT_LOW;
  flags?.writeInt32BE(flags.readInt32BE(flags.length - 4) & ~wrongPin, flags.length - 4);
  return copy.subarray(GENERATION_BYTES);
}

/** What a call to SoftHSM2 may have done to the object files. */
interface AllowedChanges {
  /** the most files that it may have created */
  readonly added?: number;
  /** the file that it may have removed */
  readonly removed?: string | undefined;
}

/**
 * The SoftHSM2 token directory of one partition while an HSM serves it. In this class's interface,
 * file names have no suffix, and file contents exclude SoftHSM2's generation counter and the tags.
 * Any change that the caller did not announce is damage, after which the directory is unusable.
 */
export class WorkingDirectory {
  readonly root: string;
  readonly #folder: string;
  readonly #numbers = new Map<string, number>();
  /** file names by number; the number 0 is never assigned */
  readonly #names: (string | undefined)[] = [undefined];
  readonly #unused: number[] = [];
  readonly #expected = new ExpectedFiles(selectContent);
  /** the folder's version when it was last listed */
  #listed: string | undefined;
  #damage: string | undefined;

  constructor(root: string, files: Iterable<readonly [name: string, content: Uint8Array]>) {
    this.root = root;
    this.#folder = join(root, 'tokens', TOKEN);
    prepareTokenDirectory(root);
    let isEmpty = true;
    for (const [name, content] of files) {
      if (isEmpty) mkdirSync(this.#folder, { mode: 0o700 });
      isEmpty = false;
      this.#write(name, 1, content);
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

  has(name: string): boolean {
    return this.#expected.has(this.#path(name));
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

  /**
   * Checks these files, and that no damage was found earlier.
   * @throws KeyspanError HsmKeyUnproven if the directory is damaged, as all methods that read do
   */
  verify(names: Iterable<string> = []): void {
    if (this.#damage !== undefined) this.#fail(this.#damage);
    for (const name of names) {
      const difference = this.#expected.findDifference(this.#path(name));
      if (difference) this.#fail(`file ${name} ${difference}`);
    }
  }

  /** Checks the token file, and that no object file has appeared or disappeared. */
  verifyListing(): void {
    this.verify([TOKEN]);
    if (this.has(TOKEN) && readVersion(this.#folder) !== this.#listed) this.scan({});
  }

  verifyAll(): void {
    this.verifyListing();
    this.verify(this.#numbers.keys());
  }

  /** Checks all files, and describes the first damage. */
  findDamage(): string | undefined {
    tryOr(() => this.verifyAll(), undefined);
    return this.#damage;
  }

  /** Accepts the content that SoftHSM2 has just written to a file, as it was asked to. */
  accept(name: string): void {
    this.#expected.expect(this.#path(name), this.#readFile(name));
  }

  /** SoftHSM2 fails to destroy an object that has no lock file. */
  createLockFile(name: string): void {
    writeFileSync(this.#path(name, LOCK), '', { mode: 0o600 });
  }

  /** Finds the object files that SoftHSM2 has created or removed since the last scan. */
  scan(allowed: AllowedChanges): { added: string[]; removed: string[] } {
    this.#listed = readVersion(this.#folder);
    const listing = tryOr(() => readdirSync(this.#folder), undefined) ?? this.#fail('it is gone');
    const files = listing.filter((file) => file.endsWith(SUFFIX));
    const present = new Set(files.map((file) => file.slice(0, -SUFFIX.length)));
    const added = [...present].filter((name) => name !== TOKEN && !this.#numbers.has(name));
    const removed = [...this.#numbers.keys()].filter((name) => !present.has(name));
    const lost = removed.find((name) => name !== allowed.removed);
    if (lost !== undefined) this.#fail(`file ${lost} is missing`);
    if (added.length > (allowed.added ?? 0)) this.#fail('it has a file that does not belong there');
    for (const name of removed) this.#forget(name);
    for (const name of added) {
      this.accept(name);
      this.#rewrite(name, (attribute) => attribute.bytes);
    }
    return { added, removed };
  }

  /** Changes files as another SoftHSM2 process would, so that running instances notice. */
  update(
    written: readonly (readonly [name: string, content: Uint8Array])[],
    removed: readonly string[],
  ): void {
    for (const name of removed) {
      for (const suffix of [SUFFIX, LOCK]) rmSync(this.#path(name, suffix), { force: true });
      this.#forget(name);
    }
    for (const [name, content] of written) {
      this.#write(name, this.has(name) ? this.#parse(name).generation + 1 : 1, content);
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
    this.accept(TOKEN);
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
    this.#damage ??= 'it was removed';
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

  #forget(name: string): void {
    const number = this.#numbers.get(name);
    if (number === undefined) return;
    this.#expected.forget(this.#path(name));
    this.#numbers.delete(name);
    this.#names[number] = undefined;
    this.#unused.push(number);
  }

  #write(name: string, generation: number, content: Uint8Array): void {
    const head = Buffer.alloc(GENERATION_BYTES);
    head.writeUInt32BE(generation, 4);
    const tags = name === TOKEN ? [] : encodeTags(this.#assignNumber(name));
    const file = Buffer.concat([head, content, ...tags]);
    writeFileSync(this.#path(name), file, { mode: 0o600 });
    this.#expected.expect(this.#path(name), file);
  }

  #assignNumber(name: string): number {
    const number = this.#numbers.get(name) ?? this.#unused.pop() ?? this.#names.length;
    this.#names[number] = name;
    this.#numbers.set(name, number);
    return number;
  }

  #parse(name: string): { generation: number; attributes: FileAttribute[] } {
    const file = this.#readFile(name);
    if (!this.#expected.matches(this.#path(name), file)) this.#fail(`file ${name} has changed`);
    const attributes = splitAttributes(file);
    if (!attributes) throw new KeyspanError('HsmDeviceError', 'a file of a token is incomplete');
    return {
      generation: file.readUInt32BE(4),
      attributes: attributes.filter(({ type }) => type < FIRST_TAG),
    };
  }

  #readFile(name: string): Buffer {
    const file = tryOr(() => readFileSync(this.#path(name)), undefined);
    return file ?? this.#fail(`file ${name} is missing`);
  }

  #fail(damage: string): never {
    this.#damage ??= damage;
    throw new KeyspanError('HsmKeyUnproven', `a working directory is damaged: ${this.#damage}`);
  }

  #path(name: string, suffix = SUFFIX): string {
    return `${this.#folder}/${name}${suffix}`;
  }
}
