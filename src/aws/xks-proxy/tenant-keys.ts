import type { ClusterSession } from '../../cluster/sessions/cluster-session.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import type { Call } from '../../core/call.js';
import { CKA } from '../../core/pkcs11.js';
import { isKeyReference } from '../../protocol/hsm/objects.js';
import { Catalog } from '../../cluster/objects/catalog.js';
import type { KnownObject } from '../../cluster/objects/known-object.js';

type Cluster = Pick<ServedCluster, 'objects'>;

/**
 * The AES keys of one crypto-user, indexed by the ids that KMS uses: a key's reference or, for keys
 * that the user owns, its label. Labels of shared keys are ignored, because their owners could set
 * them to anything.
 */
export class TenantKeys implements Disposable {
  readonly #cluster: Cluster;
  readonly #user: string;
  readonly #catalog = new Catalog();
  readonly #unwatch: () => void;

  constructor(cluster: Cluster, user: string) {
    this.#cluster = cluster;
    this.#user = user;
    this.#unwatch = cluster.objects.onChange((id) => this.#catalog.changed([id]));
  }

  /**
   * Reloads the keys that changed.
   * @returns undefined if all are up to date
   */
  refresh(session: ClusterSession, call: Call): Promise<void> | undefined {
    return this.#catalog.refresh((ids, own) => this.#cluster.objects.find(session, ids, own), call);
  }

  /** Returns the keys with this id, newest first. After a rotation, several keys share a label. */
  named(id: string): readonly KnownObject[] {
    if (isKeyReference(id)) {
      const key = this.#catalog.withReference(id);
      return key && isAesKey(key) ? [key] : [];
    }
    const label = new Map([[CKA.LABEL, Buffer.from(id)]]);
    const own = [...this.#catalog.candidates(label)].filter(
      (one) => isAesKey(one) && one.info.owner === this.#user,
    );
    // references are assigned in ascending order
    return own.sort((a, b) => (getKeyReference(a) < getKeyReference(b) ? 1 : -1));
  }

  [Symbol.dispose](): void {
    this.#unwatch();
  }
}

export const getKeyReference = ({ info }: KnownObject): string => info.object.reference;

const isAesKey = ({ info: { object } }: KnownObject): boolean =>
  object.class === 'secret-key' && object.type === 'aes';
