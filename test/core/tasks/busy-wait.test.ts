import { setTimeout as sleep } from 'node:timers/promises';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { BusyWait } from '../../../src/core/tasks/busy-wait.js';

/** The fake monotonic clock, and the callbacks of the next turn of the event loop. */
let now = 0;
let turns: (() => void)[] = [];
beforeEach(() => {
  now = 1_000;
  turns = [];
  vi.spyOn(performance, 'now').mockImplementation(() => now);
  vi.spyOn(globalThis, 'setImmediate').mockImplementation(((turn: () => void) => {
    turns.push(turn);
    return undefined;
  }) as never);
  return () => vi.restoreAllMocks();
});

const isAwake = (): boolean => turns.length > 0;

/** Runs the turns of an otherwise idle event loop. */
function pass(ms: number, stepMs = 0.05): void {
  for (let spent = 0; spent < ms; spent += stepMs) {
    now += stepMs;
    for (const turn of turns.splice(0)) turn();
  }
}

/** Simulates a peer that sends its next request as soon as it has the response. */
function exchange(busyWait: BusyWait, times: number, afterMs = 0.1): void {
  for (let i = 0; i < times; i += 1) {
    busyWait.expect();
    pass(afterMs);
    busyWait.arrived();
    pass(0.05);
  }
}

describe('a busy wait', () => {
  test('starts once requests come one after the other', () => {
    const busyWait = new BusyWait();
    busyWait.expect();
    expect(isAwake()).toBe(false);
    now += 0.1;
    busyWait.arrived();
    busyWait.expect();
    expect(isAwake()).toBe(true);
  });

  test('does not start while messages are slow', () => {
    const busyWait = new BusyWait();
    for (let i = 0; i < 50; i += 1) {
      busyWait.expect();
      expect(isAwake()).toBe(false);
      pass(2);
      busyWait.arrived();
    }
  });

  test('ends after its window, and late messages do not restart it', () => {
    const busyWait = new BusyWait();
    exchange(busyWait, 100);
    let waits = 0;
    for (; waits < 100; waits += 1) {
      busyWait.expect();
      if (!isAwake()) break;
      pass(0.6);
      expect(isAwake()).toBe(false);
      pass(5);
      busyWait.arrived();
    }
    expect(waits).toBe(1);
  });

  test('continues after an early message, and stops when nothing is expected', () => {
    const busyWait = new BusyWait();
    exchange(busyWait, 3);
    busyWait.expect();
    pass(0.2);
    busyWait.arrived();
    busyWait.expect();
    pass(0.2);
    expect(turns).toHaveLength(1);
    busyWait.arrived();
    pass(0.1);
    expect(isAwake()).toBe(false);
  });

  test('does not wait while several messages are pending', () => {
    const busyWait = new BusyWait();
    exchange(busyWait, 10);
    busyWait.expect();
    busyWait.cancel();
    pass(0.1);
    expect(isAwake()).toBe(false);
    // the timing of concurrent messages says nothing about that of a single request
    for (let i = 0; i < 50; i += 1) busyWait.arrived();
    expect(isAwake()).toBe(false);
  });

  test('learns nothing from concurrent messages', () => {
    const busyWait = new BusyWait();
    for (let i = 0; i < 50; i += 1) {
      busyWait.expect();
      busyWait.cancel();
      now += 0.1;
      busyWait.arrived();
    }
    busyWait.expect();
    expect(isAwake()).toBe(false);
  });

  test('yields when other processes want the core', () => {
    const busyWait = new BusyWait();
    exchange(busyWait, 20);
    // simulate another process taking the core three times
    for (let i = 0; i < 3; i += 1) {
      busyWait.expect();
      expect(isAwake()).toBe(true);
      now += 0.2;
      for (const turn of turns.splice(0)) turn();
      expect(isAwake()).toBe(false);
      busyWait.arrived();
    }
    busyWait.expect();
    expect(isAwake()).toBe(false);
    now += 0.1;
    busyWait.arrived();
    now += 50;
    busyWait.expect();
    expect(isAwake()).toBe(true);
  });
});

test('timers fire and the process can exit during a busy wait', async () => {
  vi.restoreAllMocks();
  const busyWait = new BusyWait();
  for (let i = 0; i < 20; i += 1) {
    busyWait.expect();
    busyWait.arrived();
  }
  busyWait.expect();
  const before = performance.now();
  await sleep(1);
  expect(performance.now() - before).toBeLessThan(1_000);
});
