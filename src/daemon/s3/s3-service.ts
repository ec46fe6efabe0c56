import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import type { Clusters } from '../../cluster/clusters.js';
import type { Codec } from '../../aws/endpoint/codec.js';
import type { Identities } from '../../auth/policies/identities.js';
import type { Kms } from '../../aws/kms/kms.js';
import type { S3 } from '../../aws/s3/s3.js';
import { isEphemeral } from '../../core/home-paths.js';
import type { DaemonContext } from '../context.js';

interface S3Parts {
  readonly kms: Kms;
  readonly callers: { readonly directory: Identities };
  readonly clusters: Clusters;
}

/** S3 and its codec, whose code is loaded when it is first needed. */
export class S3Service implements AsyncDisposable {
  readonly #context: DaemonContext;
  readonly #parts: S3Parts;
  /** named after the store, so that installations that share a directory keep apart */
  readonly #directory: string;
  #s3: Promise<S3> | undefined;
  #codec: Promise<Codec> | undefined;

  constructor(context: DaemonContext, parts: S3Parts) {
    const { config, store } = context;
    this.#context = context;
    this.#parts = parts;
    this.#directory = join(config.s3Directory ?? config.home.objects, store.id);
  }

  load(): Promise<S3> {
    return (this.#s3 ??= this.#openS3());
  }

  readonly loadCodec = (): Promise<Codec> => (this.#codec ??= this.#openCodec());

  /** Deletes in the background the files that an earlier daemon has left behind. */
  start(): void {
    if (!existsSync(this.#directory)) return;
    const { log } = this.#context;
    this.load().then(
      (s3) => s3.sweep(),
      (err: unknown) => log.error({ err }, 'S3 could not be loaded'),
    );
  }

  /** Nothing in S3 becomes due when the clock moves. */
  wake(): void {}

  async [Symbol.asyncDispose](): Promise<void> {
    await (await this.#s3)?.[Symbol.asyncDispose]();
    const { ephemeral, s3Directory } = this.#context.config;
    // deleting the home does not reach a directory outside it
    if (ephemeral && s3Directory) await rm(this.#directory, { recursive: true, force: true });
  }

  async #openS3(): Promise<S3> {
    const { config, store, sealer, simulated, events, log, endpoints, faults } = this.#context;
    const { kms, callers, clusters } = this.#parts;
    const { S3 } = await import('../../aws/s3/s3.js');
    const s3 = new S3({
      store,
      sealer,
      kms: (action, params, caller, call) => {
        const work = () => kms.perform(action, params, 'cbor', caller, call, 's3');
        return faults ? faults.performForS3(action, work) : work();
      },
      explainKms: (question, caller) => kms.explain(question, caller),
      identities: callers.directory,
      directory: this.#directory,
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
