// Measures three machines over etcd against one machine with SQLite, which runs on the spare one.
import { setTimeout as pause } from 'node:timers/promises';
import { median, middle } from '../../benchmarks/figures.mjs';
import { load, newKmsKey, SigningClient } from '../../benchmarks/kms.mjs';
import { AwsClient, REGION } from '../aws-client.mjs';
import { ACCESS_KEY } from '../machine.mjs';

const ROUNDS = 5;
const ROUND_MS = 2_000;
const Plaintext = Buffer.alloc(32, 7).toString('base64');
const KINDS = ['daemon', 'hsm', 'etcd'];

const connect = ({ url }) => new SigningClient({ url, region: REGION, ...ACCESS_KEY });

/** @returns a function that runs Encrypt on the machine for some time, and returns the rate */
async function prepareEncrypt(machine) {
  const client = connect(machine);
  const params = { KeyId: await newKmsKey(client), Plaintext };
  const rate = async (milliseconds) => {
    const settings = { host: machine.address, milliseconds };
    return (await load(client.port, client.request('Encrypt', params), settings)).perSecond;
  };
  await rate(2 * ROUND_MS);
  return rate;
}

/** Alternates between the reference and the others, and returns a figure for each of them. */
async function compare(unit, measureReference, others) {
  const rounds = new Map(Object.keys(others).map((name) => [name, []]));
  for (let round = 0; round < ROUNDS; round += 1) {
    for (const [name, measure] of Object.entries(others)) {
      const [reference, value] = [await measureReference(), await measure()];
      rounds.get(name).push({ value, reference, ratio: value / reference });
    }
  }
  return [...rounds].map(([name, all]) => middle(name, unit, all));
}

async function timeCreateKey(machine, count = 30) {
  const [client, samples] = [new AwsClient(machine, { timeoutMs: 60_000 }), []];
  while (samples.length < count) {
    const began = performance.now();
    await client.kms('CreateKey', {});
    samples.push(performance.now() - began);
  }
  return median(samples);
}

/** The CPU time of each process while `work` runs, in milliseconds per second. */
async function measureCpu(roles, work) {
  const read = () =>
    Object.entries(roles).flatMap(([role, machine]) =>
      KINDS.map((kind) => [`${role} ${kind}`, machine.cpuMs(kind)]),
    );
  const [before, began] = [read(), performance.now()];
  const perSecond = await work();
  const seconds = (performance.now() - began) / 1_000;
  const cpu = read().map(([name, ms], at) => [name, (ms - before[at][1]) / seconds]);
  return { perSecond, cpu: new Map(cpu) };
}

/** A table of what each process spends on a request, beyond what it spends when idle. */
async function describeCpu(roles, encrypt) {
  const idle = await measureCpu(roles, () => pause(5 * ROUND_MS));
  const encrypting = await measureCpu(roles, () => encrypt(5 * ROUND_MS));
  const creating = await measureCpu(roles, async () => {
    const began = performance.now();
    await timeCreateKey(roles.follower, 200);
    return 200_000 / (performance.now() - began);
  });
  const cost = (name, { cpu, perSecond }) =>
    (1_000 * (cpu.get(name) - idle.cpu.get(name))) / perSecond;
  const rows = [...idle.cpu].map(([name, idleMs]) => ({
    name,
    idleMs,
    encryptUs: cost(name, encrypting),
    createUs: cost(name, creating),
  }));
  const format = (name, ...cells) =>
    name.padEnd(18) + cells.map((one) => one.padStart(25)).join('');
  const lines = rows.map(({ name, idleMs, encryptUs, createUs }) =>
    format(name, idleMs.toFixed(0), encryptUs.toFixed(1), createUs.toFixed(0)),
  );
  const head = format('CPU time', 'idle, ms/s', "follower's Encrypt, us", 'CreateKey, us');
  return { name: 'machines cpu', rows, lines: [head, ...lines] };
}

/** Repeats a call until `isOver`. Returns the longest time without a success, and the errors. */
async function findLongestGap(machine, call, isOver) {
  const client = new AwsClient(machine, { timeoutMs: 30_000 });
  const errors = [];
  let longest = 0;
  for (let last = performance.now(); ; await pause(10)) {
    const began = performance.now();
    if (!(await call(client).catch((error) => void errors.push(error.message)))) continue;
    longest = Math.max(longest, performance.now() - last);
    last = performance.now();
    if (isOver(began)) return { longest, errors };
  }
}

/** Kills something, and measures the pauses of Encrypt and CreateKey on the other machines. */
async function measureOutage(lab, name, victim) {
  const others = lab.machines.filter((one) => one !== victim);
  const KeyId = await newKmsKey(connect(victim));
  let end = Infinity;
  const watch = async (call) => {
    const all = await Promise.all(others.map((one) => findLongestGap(one, call, (at) => at > end)));
    const value = Math.max(...all.map(({ longest }) => longest));
    return { value, errors: all.flatMap(({ errors }) => errors) };
  };
  const encrypts = watch((client) => client.kms('Encrypt', { KeyId, Plaintext }));
  const creates = watch((client) => client.kms('CreateKey', {}));
  await pause(1_000);
  await victim.powerOff();
  end = performance.now() + 2 * lab.leaseMs;
  const [encrypt, create] = [await encrypts, await creates];
  await lab.restart(victim);
  await lab.awaitHealth();
  const describe = ({ value, errors }) => `${value.toFixed(0)} ms, ${errors.length} errors`;
  const pauses = `Encrypt ${describe(encrypt)}; CreateKey ${describe(create)}`;
  const reasons = [...new Set([...encrypt.errors, ...create.errors])].map((one) => `  ${one}`);
  return { name, encrypt, create, lines: [`${name}, longest pause: ${pauses}`, ...reasons] };
}

async function measureOutages(lab) {
  const figures = [];
  for (const isLeader of [false, true]) {
    for (const isEtcdLeader of [false, true]) {
      const leader = await lab.findLeader();
      const victim = lab.machines.find((one) => (one === leader) === isLeader);
      await lab.moveEtcdLeader(isEtcdLeader ? victim : lab.machines.find((one) => one !== victim));
      const role = isLeader ? 'leader' : 'follower';
      const name = isEtcdLeader ? `${role} with etcd's leader` : role;
      figures.push(await measureOutage(lab, `${name} killed`, victim));
    }
  }
  return figures;
}

export async function run(lab) {
  const { spare: single } = lab;
  await lab.start();
  single.install({});
  await single.powerOn();
  await single.keyspan('up', '--detach');
  const leader = await lab.findLeader();
  const [follower, third] = lab.machines.filter((one) => one !== leader);
  const encrypt = new Map();
  for (const machine of [single, leader, follower])
    encrypt.set(machine, await prepareEncrypt(machine));
  const rate = (machine) => () => encrypt.get(machine)(ROUND_MS);
  const create = (machine) => () => timeCreateKey(machine);
  return [
    ...(await compare('requests/s', rate(single), {
      'leader encrypt': rate(leader),
      'follower encrypt': rate(follower),
    })),
    ...(await compare('ms', create(single), {
      'leader create': create(leader),
      'follower create': create(follower),
    })),
    await describeCpu({ leader, follower, third }, encrypt.get(follower)),
    ...(await measureOutages(lab)),
  ];
}
