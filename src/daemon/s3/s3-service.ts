import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import type { Clusters } from '../../cluster/clusters.js';
import type { Codec } from '../../aws/endpoint/codec.js';
import type { Identities } from '../../auth/policies/identities.js';
import type { Kms } from '../../aws/kms/kms.js';
import { hasStoredMaterial } from '../../aws/kms/records/stored-material.js';
import type { S3 } from '../../aws/s3/s3.js';
import { INTENTS_FOLDER, isEphemeral } from '../../core/home-paths.js';
import { KeyspanError } from '../../core/errors.js';
import { isHomeInPlace, requireHomeInPlace } from '../../core/files/home-guard.js';
import type { UnknownObjectFiles } from '../../protocol/keyspan/repair-actions.js';
import { currentRevision } from '../../store/revision.js';
import type { DaemonContext } from '../context.js';
import { DirectoryOwner } from './directory-owner.js';

interface S3Parts {
  readonly kms: Kms;
  readonly callers: { readonly directory: Identities };
  readonly clusters: Clusters;
  /** whether this is the first start of a copy of a home */
  readonly isNewCopy: boolean;
}

/** S3 and its codec, whose code is loaded when it is first needed. */
export class S3Service implements AsyncDisposable {
  readonly #context: DaemonContext;
  readonly #parts: S3Parts;
  /** named after the store, so that installations that share a directory keep apart */
  readonly #directory: string;
  readonly #owner: DirectoryOwner;
  #settling: Promise<void> | undefined;
  #s3: Promise<S3> | undefined;
  #codec: Promise<Codec> | undefined;

  constructor(context: DaemonContext, parts: S3Parts) {
    const { config, store } = context;
    this.#context = context;
    this.#parts = parts;
    this.#directory = join(config.s3Directory ?? config.home.objects, store.id);
    this.#owner = new DirectoryOwner(store, config.home, this.#directory);
  }

  load(): Promise<S3> {
    this.#s3 ??= this.#openS3().catch((error: unknown) => {
      // the store may be back for the next request
      this.#s3 = undefined;
      this.#codec = undefined;
      throw error;
    });
    return this.#s3;
  }

  readonly loadCodec = (): Promise<Codec> => (this.#codec ??= this.#openCodec());

  /** Deletes in the background the files that an earlier daemon has left behind. */
  start(): void {
    // a copy of the home must find the record even if S3 has not been used yet
    this.#settling ??= this.#settleOwner();
    if (!existsSync(this.#directory)) return;
    const { log } = this.#context;
    this.load().then(
      (s3) => s3.sweep(),
      (err: unknown) => log.error({ err }, 'S3 could not be loaded'),
    );
  }

  /** Counts the files that the store does not list, because it is an old one or a copy's. */
  async countUnknownFiles(): Promise<UnknownObjectFiles | undefined> {
    if (!existsSync(this.#directory)) return undefined;
    const { length: count } = await (await this.load()).listUnknownFiles();
    // the original may have gone, or another home may have claimed the directory, since the start
    await this.#settleOwnerAgain();
    const { isShared, missingOwner } = this.#owner;
    if (count === 0 && missingOwner === undefined) return undefined;
    return {
      count,
      directory: this.#directory,
      ...(isShared && { isShared }),
      ...(missingOwner !== undefined && { missingOwner }),
    };
  }

  /**
   * Deletes those files, unless they may belong to the home of which this one is a copy.
   * @returns the files that were found
   * @throws KeyspanError KeyspanRefused if the store is an old copy
   */
  async discardUnknownFiles(): Promise<UnknownObjectFiles | undefined> {
    const found = await this.countUnknownFiles();
    if (!found || found.isShared) return found;
    this.#requireCurrentStore();
    const s3 = await this.load();
    await s3.context.files.discard(await s3.listUnknownFiles());
    return found;
  }

  /**
   * Makes this home the owner of the directory, in place of one that is gone.
   * @throws KeyspanError KeyspanRefused if the owner may still exist, or the store is an old copy
   */
  async claimDirectory(): Promise<void> {
    if (!existsSync(this.#directory)) return;
    requireHomeInPlace('KeyspanRefused');
    this.#requireCurrentStore();
    await this.#settleOwnerAgain();
    await this.#owner.claim();
  }

  /** Nothing in S3 becomes due when the clock moves. */
  wake(): void {}

  async [Symbol.asyncDispose](): Promise<void> {
    await (await this.#s3?.catch(() => undefined))?.[Symbol.asyncDispose]();
    await this.#settling;
    // the directory may have been created since the start
    if (this.#s3) await this.#settleOwnerAgain();
    const { ephemeral, s3Directory } = this.#context.config;
    // deleting the home does not reach a directory outside it
    if (ephemeral && s3Directory) await rm(this.#directory, { recursive: true, force: true });
  }

  #requireCurrentStore(): void {
    if (!this.#parts.clusters.all.some(({ isStoreBehind }) => isStoreBehind)) return;
    const message = "The store is an old copy: it cannot tell which of S3's files are unknown.";
    throw new KeyspanError('KeyspanRefused', message);
  }

  /** Does nothing once the home has been renamed, because its path then leads elsewhere. */
  async #settleOwnerAgain(): Promise<void> {
    await this.#settling;
    if (isHomeInPlace()) await this.#settleOwner();
  }

  /** Never rejects, because objects must stay readable on a full disk. */
  async #settleOwner(): Promise<void> {
    const { config, log } = this.#context;
    if (config.ephemeral) return;
    await this.#owner.settle(this.#parts).catch((err: unknown) => {
      log.warn({ err }, "could not record the owner of S3's directory");
    });
  }

  /** With several machines, they are in the shared directory, where the next leader finds them. */
  async #locateIntents(): Promise<string> {
    const { config, store } = this.#context;
    if (!store.isShared) return config.home.intents;
    const { loadIdentity } = await import('../../machines/records/identity.js');
    return join(loadIdentity(config.home, {}).shared ?? config.home.root, INTENTS_FOLDER);
  }

  async #openS3(): Promise<S3> {
    const { config, store, sealer, simulated, events, log, endpoints, faults } = this.#context;
    const { kms, callers, clusters } = this.#parts;
    const [{ S3 }, { IntentJournal }] = await Promise.all([
      import('../../aws/s3/s3.js'),
      import('../../aws/s3/files/intents.js'),
    ]);
    const intents = await this.#locateIntents();
    const journal = config.ephemeral ? undefined : new IntentJournal(intents, store);
    await (this.#settling ??= this.#settleOwner());
    // a shared store was opened before the last leader wrote its intents
    const openedAt = store.isShared ? await currentRevision(store) : store.openedAt;
    const left = await journal?.takeOver(openedAt);
    const s3 = new S3({
      store,
      sealer,
      kms: (action, params, caller, call) => {
        const work = () => kms.perform(action, params, 'cbor', caller, call, 's3');
        const request = { params, region: caller.region, account: caller.principal.account };
        return faults ? faults.performForS3(action, request, work) : work();
      },
      explainKms: (question, caller) => kms.explain(question, caller),
      findAliasTarget: (arn) => kms.inventory.resolveArn(arn)?.arn,
      hasKmsMaterial: hasStoredMaterial,
      identities: callers.directory,
      directory: this.#directory,
      isShared: () => this.#owner.isShared,
      journal,
      isLocal: config.s3Directory === undefined,
      flushes: !isEphemeral(config.home),
      region: config.region,
      requiresTls: config.s3RequireTls,
      isBusy: () => endpoints.some(({ inflight = 0 }) => inflight > 0),
      isStoreBehind: () => clusters.all.some(({ isStoreBehind }) => isStoreBehind),
      step: async (name) => await clusters.own?.faults?.step(name),
      simulated,
      events,
      log,
    });
    if (left) await s3.context.files.suspect(left.files, left.intent);
    // a record must see the calls to KMS, although earlier requests have cached their results
    events.onRecordStart.push(() => s3.bucketKeys.forgetAll());
    return s3;
  }

  async #openCodec(): Promise<Codec> {
    const { bind, names } = this.#context.config;
    const [s3, { restXmlCodec }] = await Promise.all([
      this.load(),
      import('../../aws/s3/endpoint/rest-xml-codec.js'),
    ]);
    const hosts = ['localhost', hostname(), bind, ...names].map((one) => one.toLowerCase());
    return restXmlCodec(s3, hosts);
  }
}
