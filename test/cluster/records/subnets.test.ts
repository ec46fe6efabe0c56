import { createServer } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { Block } from '../../../src/cluster/records/eni-addresses.js';
import { Reservations } from '../../../src/cluster/records/address-reservations.js';
import { Subnets } from '../../../src/cluster/records/subnets.js';
import { LIMITS } from '../../../src/core/limits.js';
import { KEYSPACE } from '../../../src/store/keyspace.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { encodeValue } from '../../../src/store/value.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const HERE = { account: '111122223333', region: 'us-west-2' };
const [A, B, C] = ['subnet-0000000a', 'subnet-0000000b', 'subnet-0000000c'];
const BLOCK = { mode: 'addresses', prefix: '127.100.9' } as const;
const INVALID = { code: 'CloudHsmInvalidRequestException' };

const subnetsOn = (store = new MemoryStore(), block: Block = BLOCK): Subnets =>
  new Subnets(store, block, 'here', new Reservations(temporaryDirectory()));

describe('subnets', () => {
  test('of two homes differ before any HSM listens', async () => {
    const [one] = await subnetsOn().of(HERE, [A]);
    const [other] = await subnetsOn().of(HERE, [A]);
    expect(other?.prefix).not.toBe(one?.prefix);
  });

  test('get permanent zones, a common VPC, and a range of addresses', async () => {
    const store = new MemoryStore();
    const made = await subnetsOn(store).of(HERE, [A, B]);
    expect(made.map(({ id, az }) => [id, az])).toEqual([
      [A, 'us-west-2a'],
      [B, 'us-west-2b'],
    ]);
    expect(new Set(made.map(({ vpcId }) => vpcId)).size).toBe(1);
    expect(new Set(made.map(({ prefix }) => prefix)).size).toBe(2);
    expect(await subnetsOn(store).of(HERE, [B])).toMatchObject([made[1] ?? {}]);
    const [later, known] = await subnetsOn(store).of(HERE, [C, A]);
    expect(known).toMatchObject(made[0] ?? {});
    expect(later).toMatchObject({ id: C, vpcId: made[0]?.vpcId });
    expect(later?.az).not.toBe('us-west-2a');
  });

  test.each(['a b ab', 'b a abc', 'ca bc ab', 'c b a cba'])(
    'that are built in keep their zones and VPC when clusters use %s',
    async (uses) => {
      const subnets = subnetsOn();
      const made = [];
      for (const letters of uses.split(' ')) {
        const ids = letters.split('').map((letter) => `subnet-0000000000000000${letter}`);
        made.push(...(await subnets.of(HERE, ids)));
      }
      expect(made.map(({ az }) => az.at(-1)).join('')).toBe(uses.replaceAll(' ', ''));
      expect(new Set(made.map(({ vpcId }) => vpcId)).size).toBe(1);
    },
  );

  test.each([
    ['b', 'a', 'ab', 'ba'],
    ['c', 'a', 'ac', 'ba'],
    ['a', 'b', 'ab', 'ba'],
    ['c', 'b', 'abc', 'acb'],
  ])('that are built in still work if a home has %s in zone %s', async (own, zone, used, zones) => {
    const toId = (letter: string): string => `subnet-0000000000000000${letter}`;
    const store = new MemoryStore();
    const stored = { id: toId(own), vpcId: 'vpc-1', az: `us-west-2${zone}`, prefix: null };
    const key = KEYSPACE.subnet(HERE.account, HERE.region, stored.id);
    await store.commit({
      compares: [],
      writes: [{ op: 'put', key, value: encodeValue(1, stored) }],
    });
    const made = await subnetsOn(store).of(HERE, used.split('').map(toId));
    expect(made.map(({ az }) => az.at(-1)).join('')).toBe(zones);
    expect(new Set(made.map(({ vpcId }) => vpcId))).toEqual(new Set(['vpc-1']));
  });

  test('are found beyond the first page of the store', async () => {
    const store = new MemoryStore();
    const [made] = await subnetsOn(store).of(HERE, [A]);
    const other = encodeValue(1, { ...made, id: B, prefix: null });
    const before = (at: number): string => KEYSPACE.subnet(HERE.account, HERE.region, String(at));
    for (let at = 0; at < LIMITS.store_range_max; at += 1) {
      await store.commit({ compares: [], writes: [{ op: 'put', key: before(at), value: other }] });
    }
    expect(await subnetsOn(store).of(HERE, [A])).toMatchObject([made ?? {}]);
  });

  test('are different in another region or account', async () => {
    const subnets = subnetsOn();
    const [here] = await subnets.of(HERE, [A]);
    const [there] = await subnets.of({ ...HERE, region: 'eu-west-1' }, [A]);
    expect(there).toMatchObject({ id: A, az: 'eu-west-1a' });
    expect(there?.vpcId).not.toBe(here?.vpcId);
    expect(there?.prefix).not.toBe(here?.prefix);
  });

  test('of different VPCs are refused', async () => {
    const subnets = subnetsOn();
    await subnets.of(HERE, [A]);
    await subnets.of(HERE, [B]);
    await expect(subnets.of(HERE, [A, B])).rejects.toMatchObject({
      ...INVALID,
      message: 'All the subnets provided must be in the same VPC.',
    });
  });

  test('in the same zone are refused', async () => {
    const subnets = subnetsOn();
    await subnets.of(HERE, [A, B]);
    // C is created without A, so it gets the same zone as A
    const [c] = await subnets.of({ ...HERE }, [C, B]);
    expect(c?.az).toBe('us-west-2a');
    await expect(subnets.of(HERE, [A, C])).rejects.toMatchObject({
      ...INVALID,
      message: `${C} is the second subnet in us-west-2a, but only one per zone is allowed.`,
    });
  });
});

describe('an ENI', () => {
  test('is the first free address of its subnet', async () => {
    const subnets = subnetsOn();
    const [a] = await subnets.of(HERE, [A]);
    const first = await subnets.eni(HERE, A, []);
    expect(first).toEqual({ ip: `${a?.prefix}.10`, port: 2225 });
    expect(await subnets.eni(HERE, A, [first])).toEqual({ ip: `${a?.prefix}.11`, port: 2225 });
  });

  test('has the requested address, if it is available', async () => {
    const subnets = subnetsOn();
    await subnets.of(HERE, [A]);
    const wanted = '127.100.9.77';
    const eni = await subnets.eni(HERE, A, [], wanted);
    expect(eni).toEqual({ ip: wanted, port: 2225 });
    const message = (ip: string): string =>
      `This machine cannot listen on the IpAddress ${ip}, or an HSM is already using it.`;
    await expect(subnets.eni(HERE, A, [eni], wanted)).rejects.toMatchObject({
      ...INVALID,
      message: message(wanted),
    });
    expect(await subnets.eni(HERE, A, [], '203.0.113.1')).toEqual({
      ip: expect.stringMatching(/^127\./) as string,
      port: 2225,
      privateIp: '203.0.113.1',
    });
    const server = createServer().listen(2225, wanted);
    onTestFinished(() => void server.close());
    await expect(subnets.eni(HERE, A, [], wanted)).rejects.toMatchObject(INVALID);
  });

  test('is a port in mode `ports`', async () => {
    const block = { mode: 'ports', bind: '127.0.0.1', firstPort: 21_500 } as const;
    const subnets = subnetsOn(new MemoryStore(), block);
    expect((await subnets.of(HERE, [A]))[0]?.prefix).toBeNull();
    const first = await subnets.eni(HERE, A, []);
    const second = await subnets.eni(HERE, A, [first], '127.0.0.1');
    expect(second.port).not.toBe(first.port);
    await expect(subnets.eni(HERE, A, [], '127.0.0.2')).rejects.toMatchObject(INVALID);
  });
});
