import { randomUUID } from 'node:crypto';
import * as fs from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { createExclusively } from '../../core/files/exclusive-file.js';
import { copyAndFlush, flushPathSync } from '../../core/files/flush.js';
import { TakenFiles } from './taken-files.js';

/** names the installation, so that a missing mount is not taken for an empty directory */
const MARKER = 'installation';
const EXCHANGE = 'exchange';
/** has an empty file for each machine that uses the directory, including those of a home's copy */
const USERS = 'machines';

/** What a home shares. Each has the same name in the shared directory. */
export interface SharedPaths {
  readonly folders: readonly string[];
  readonly file: string;
}

/** The directory that all machines mount, for backups, S3 objects and the attestation root. */
export class SharedDirectory {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  /**
   * @param mayCreate whether the directory may be a new one
   * @throws KeyspanError KeyspanConfig unless it is this installation's
   */
  open(installation: string, { mayCreate }: { readonly mayCreate: boolean }): void {
    const marker = join(this.path, MARKER);
    const found = tryOr(() => fs.readFileSync(marker, 'utf8').trim(), undefined);
    if (found === installation) return;
    if (found !== undefined) throw this.#unusable('belongs to another installation');
    if (!mayCreate) throw this.#unusable("is not the one that this installation's machines share");
    this.#attempt(() => {
      fs.mkdirSync(join(this.path, EXCHANGE), { recursive: true, mode: 0o700 });
      fs.writeFileSync(marker, `${installation}\n`, { flush: true });
    });
  }

  register(machine: string): void {
    this.#attempt(() => {
      fs.mkdirSync(join(this.path, USERS), { recursive: true, mode: 0o700 });
      fs.closeSync(fs.openSync(join(this.path, USERS, machine), 'a', 0o600));
    });
  }

  /** Never throws, because an entry that stays only keeps files. */
  unregister(machine: string): void {
    tryOr(() => fs.rmSync(join(this.path, USERS, machine)), undefined);
  }

  #hasOtherUser(machine: string): boolean {
    const folder = join(this.path, USERS);
    return fs.existsSync(folder) && fs.readdirSync(folder).some((name) => name !== machine);
  }

  /** Replaces a folder of the home with a link to the shared one, and moves its files there. */
  link(folder: string, name: string): void {
    const target = resolve(this.path, name);
    if (isLinkTarget(folder, target)) {
      const message = `${target} is the home's own folder. Give --shared another directory.`;
      throw new KeyspanError('KeyspanConfig', message);
    }
    this.#attempt(() => {
      new TakenFiles(this.path).forget();
      fs.mkdirSync(target, { recursive: true, mode: 0o700 });
      const found = fs.lstatSync(folder, { throwIfNoEntry: false });
      if (found?.isSymbolicLink() && fs.readlinkSync(folder) === target) return;
      const hasFiles = fs.existsSync(folder) && fs.realpathSync(folder) !== fs.realpathSync(target);
      if (hasFiles) copyAndFlush(folder, target);
      fs.rmSync(folder, { recursive: true, force: true });
      fs.symlinkSync(target, folder);
    });
  }

  /**
   * Replaces a home's links with copies of the shared folders and file, and records which files it
   * has taken along. It removes none of them, because the move may still fail.
   */
  takeBack(machine: string, { folders, file }: SharedPaths): void {
    for (const folder of folders) this.link(folder, basename(folder));
    this.linkFile(file);
    this.#attempt(() => {
      const taken = new TakenFiles(this.path);
      const links = [...folders, file].filter((path) => fs.lstatSync(path).isSymbolicLink());
      const files = taken.describe(links.map((path) => basename(path)));
      for (const folder of folders) this.#unlink(folder);
      this.#unlinkFile(file);
      for (const path of links) flushPathSync(dirname(path));
      // a copy of this home has the same store id, and may use the directory with another etcd
      taken.record(machine, this.#hasOtherUser(machine) ? [] : [...files.keys()]);
    });
  }

  /**
   * Replaces the link with a copy of the shared folder. The copy appears only when it is complete,
   * because `link` would write a partial file over the shared one.
   */
  #unlink(folder: string): void {
    const copy = `${folder}.new`;
    fs.rmSync(copy, { recursive: true, force: true });
    copyAndFlush(resolve(this.path, basename(folder)), copy);
    fs.unlinkSync(folder);
    fs.renameSync(copy, folder);
  }

  /**
   * Replaces a file of the home with a link to the shared one, which need not exist yet. A file
   * that differs from the shared one stays.
   */
  linkFile(file: string): void {
    const target = resolve(this.path, basename(file));
    this.#attempt(() => {
      const found = fs.lstatSync(file, { throwIfNoEntry: false });
      if (found?.isSymbolicLink() && fs.readlinkSync(file) === target) return;
      if (fs.existsSync(file)) {
        const content = fs.readFileSync(file);
        createExclusively(target, content);
        if (!content.equals(fs.readFileSync(target))) return;
      }
      fs.rmSync(file, { force: true });
      fs.symlinkSync(target, file);
    });
  }

  /** Replaces the link with a copy of the shared file. */
  #unlinkFile(file: string): void {
    if (!fs.lstatSync(file).isSymbolicLink()) return;
    const content = fs.existsSync(file) ? fs.readFileSync(file) : undefined;
    fs.unlinkSync(file);
    if (content) createExclusively(file, content);
  }

  /** A name for a file that one machine hands to another. It is deleted when disposed. */
  newFile(): { readonly name: string; readonly path: string } & Disposable {
    const name = randomUUID();
    const path = this.locate(name);
    return { name, path, [Symbol.dispose]: () => fs.rmSync(path, { force: true }) };
  }

  /** Writes a file that only a machine with the very same directory can see. */
  writeProbe(): ReturnType<SharedDirectory['newFile']> {
    const probe = this.newFile();
    this.#attempt(() => fs.writeFileSync(probe.path, '', { flush: true }));
    return probe;
  }

  hasProbe(name: string): boolean {
    // listing the folder makes an NFS client drop what it has cached about it
    return tryOr(() => fs.readdirSync(join(this.path, EXCHANGE)).includes(name), false);
  }

  locate(name: string): string {
    return join(this.path, EXCHANGE, name);
  }

  #attempt(work: () => void): void {
    try {
      work();
    } catch (cause) {
      throw this.#unusable(`cannot be written (${(cause as Error).message})`);
    }
  }

  #unusable(problem: string): KeyspanError {
    const message = `The directory ${this.path} ${problem}. Check its mount and --shared.`;
    return new KeyspanError('KeyspanConfig', message);
  }
}

/** Whether replacing the folder with a link would delete the link's target. */
const isLinkTarget = (folder: string, target: string): boolean =>
  tryOr(
    () => fs.lstatSync(folder).isDirectory() && fs.realpathSync(folder) === fs.realpathSync(target),
    false,
  );
