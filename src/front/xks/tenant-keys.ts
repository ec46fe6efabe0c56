import type { ClusterSession } from '../../cluster/sessions/cluster-session.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import type { Call } from '../../core/call.js';
import { LIMITS } from '../../core/limits.js';
import { CKA } from '../../core/pkcs11.js';
import { isKeyReference } from '../../protocol/hsm/objects.js';
import { Catalog } from '../p11-rpc/catalog.js';
import type { KnownObject } from '../p11-rpc/known-object.js';

type Cluster = Pick<RunningCluster, 'objects'>;

/**
 * The AES keys of one crypto-user, by the ids under which KMS knows them: a key's reference, or the
 * label of keys that the user owns. Labels of shared keys do not count, because their owners could
 * give them any.
 */
export class TenantKeys implements Disposable {
  readonly #cluster: Cluster;
  readonly #user: string;
  readonly #catalog = new Catalog();
  readonly #known = new Map<string, readonly KnownObject[]>();
  readonly #unwatch: () => void;

  constructor(cluster: Cluster, user: string) {
    this.#cluster = cluster;
    this.#user = user;
    this.#unwatch = cluster.objects.onChange((id) => {
      this.#catalog.changed([id]);
      this.#known.clear();
    });
  }

  /** Reads what changed. @returns undefined if everything is known */
  refresh(session: ClusterSession, call: Call): Promise<void> | undefined {
    return this.#catalog.refresh(
      (page, own) => this.#cluster.objects.find(session, page, own),
      call,
    );
  }

  /** The keys with this id, the newest first. Several have one label after a rotation. */
  named(id: string): readonly KnownObject[] {
    const known = this.#known.get(id);
    if (known) return known;
    const found = this.#find(id);
    if (this.#known.size >= LIMITS.key_names_max) this.#known.clear();
    // an unknown id costs memory only while it is asked for
    if (found.length > 0) this.#known.set(id, found);
    return found;
  }

  #find(id: string): readonly KnownObject[] {
    if (isKeyReference(id)) {
      return [...this.#catalog.candidates(new Map())].filter(
        (one) => isAesKey(one) && referenceOf(one) === id,
      );
    }
    const label = new Map([[CKA.LABEL, Buffer.from(id)]]);
    const own = [...this.#catalog.candidates(label)].filter(
      (one) => isAesKey(one) && one.facts.owner === this.#user,
    );
    // references are given out in order
    return own.sort((a, b) => (referenceOf(a) < referenceOf(b) ? 1 : -1));
  }

  [Symbol.dispose](): void {
    this.#unwatch();
  }
}

export const referenceOf = ({ facts }: KnownObject): string => facts.object.reference;

const isAesKey = ({ facts: { object } }: KnownObject): boolean =>
  object.class === 'secret-key' && object.type === 'aes';
