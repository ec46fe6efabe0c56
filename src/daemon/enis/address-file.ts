import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { getEniIp } from '../../cluster/records/cluster.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import { tryOr } from '../../core/fallback.js';
import { replaceAtomically } from '../../core/files/atomic-file.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import { isHomeInPlace } from '../../core/files/home-guard.js';
import {
  ADDRESS_FILE,
  hsmAddressesSchema,
  isPrivate,
  NO_ADDRESSES,
  type HsmAddress,
  type HsmAddresses,
} from '../../protocol/keyspan/hsm-addresses.js';
import type { DaemonContext } from '../context.js';

/** Keeps the file current in which clients look up the addresses of HSMs. */
export class AddressFile {
  readonly #path: string;
  readonly #log: Logger;
  #written: HsmAddresses;

  /** @param folder the home's public files */
  constructor(folder: string, log: Logger) {
    const path = join(folder, ADDRESS_FILE);
    const read = (): HsmAddresses => hsmAddressesSchema(JSON.parse(readFileSync(path, 'utf8')));
    this.#path = path;
    this.#log = log;
    this.#written = tryOr(read, NO_ADDRESSES);
  }

  /** Writes synchronously, so that an address is in the file before CreateHsm returns it. */
  update(clusters: readonly ServedCluster[], locate?: DaemonContext['locateEni']): void {
    const addresses = replaceHsms(
      this.#written,
      clusters.flatMap((one) => listAddresses(one, locate)),
    );
    const text = JSON.stringify(addresses);
    if (text === JSON.stringify(this.#written) || !isHomeInPlace()) return;
    try {
      replaceAtomically(this.#path, `${text}\n`, { mode: 0o644 });
      this.#written = addresses;
    } catch (error) {
      this.#log.error({ err: error }, 'could not publish the addresses of the HSMs');
    }
  }
}

const listAddresses = (
  { record: { id, account, region }, members }: ServedCluster,
  locate: DaemonContext['locateEni'],
): HsmAddress[] =>
  members.map((member) => ({
    id: member.id,
    cluster: id,
    account,
    region,
    eniIp: getEniIp(member.record),
    host: locate?.(member).host ?? member.record.eniIp,
    port: member.record.eniPort,
  }));

function replaceHsms(before: HsmAddresses, hsms: readonly HsmAddress[]): HsmAddresses {
  const retired = new Set(before.retired);
  for (const { eniIp } of before.hsms.filter(isPrivate)) retired.add(eniIp);
  for (const { eniIp } of hsms) retired.delete(eniIp);
  return { version: 1, hsms, retired: [...retired].slice(-LIMITS.client_retired_addresses_max) };
}
