import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { CKA, CKO } from '../../core/pkcs11.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import type { FinishedCall } from '../trace/tracer.js';

const namesCertificate = (template: unknown): boolean =>
  (template as readonly P11Attribute[]).some(
    ({ type, value }) => type === CKA.CLASS && value === CKO.CERTIFICATE,
  );

/** The handles that an application got by creating a certificate or searching for certificates. */
export class CertificateHandles {
  readonly #handles = new BoundedMap<true>(LIMITS.p11_check_keys_max);
  /** by session, whether its search asks for certificates */
  readonly #searches = new BoundedMap<boolean>(LIMITS.p11_sessions_max);

  has(handle: unknown): boolean {
    return this.#handles.get(String(handle)) === true;
  }

  observe({ request: { call, args }, result: { values } }: FinishedCall): void {
    if (!values) return;
    const session = (args[0] as number).toString();
    if (call === 'C_FindObjectsInit') this.#searches.set(session, namesCertificate(args[1]));
    const isCreated = call === 'C_CreateObject' && namesCertificate(args[1]);
    const isFound = call === 'C_FindObjects' && this.#searches.get(session) === true;
    const handles = isCreated ? values : isFound && Array.isArray(values[0]) ? values[0] : [];
    for (const handle of handles) this.#handles.set(String(handle), true);
  }
}
