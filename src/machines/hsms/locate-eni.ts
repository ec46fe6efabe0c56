import type { EniLocation } from '../../cluster/records/eni-addresses.js';
import type { Member } from '../../cluster/records/member.js';
import { isLoopback, isWildcardAddress } from '../../core/network/server.js';
import type { Machine } from '../machine.js';
import { WEBSOCKET_PORT } from '../../protocol/keyspan/client-frames.js';

/**
 * An ENI listens on its HSM's machine. One with a loopback address could not be reached there, so
 * every machine listens on it for its own clients. Any other has the first machine's `bind` address
 * in its record, which means nothing on the others. In the mode `ports`, each machine's explicit
 * `bind` applies to its own HSMs.
 */
export function locateEni(
  { id, record: { eniIp, eniPort } }: Member,
  { roster, record }: Machine,
  { bind, bindGiven }: { readonly bind: string; readonly bindGiven: boolean },
): EniLocation {
  const machine = roster.placement(id);
  const isHere = machine === record.id;
  const [own, its] = [record.id, machine ?? ''].map((one) => roster.presence(one));
  if (isHere && bindGiven && eniPort !== WEBSOCKET_PORT) {
    const isAdvertised = isWildcardAddress(bind) && !isLoopback(eniIp);
    return { host: isAdvertised ? (its?.host ?? bind) : bind, listen: bind };
  }
  if (!isLoopback(eniIp)) return { host: its?.host ?? eniIp, listen: isHere ? bind : undefined };
  const isFree = own !== undefined && its !== undefined && own.network !== its.network;
  return { host: eniIp, listen: isHere || isFree ? eniIp : undefined };
}
