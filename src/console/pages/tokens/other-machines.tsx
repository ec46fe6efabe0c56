import { computed } from '@preact/signals';
import { Notice } from '../components/layout.js';
import { frame } from '../state/live.js';

/** This machine's name, if the installation has others too. */
const machine = computed(() => {
  const { machine: name, machines = [] } = frame.value ?? {};
  return machines.length > 1 ? name : undefined;
});

/** Says that an application is known only to the daemon that it is connected to. */
export const OtherMachines = () =>
  machine.value === undefined ? null : (
    <Notice tone="off">
      This page shows only the applications that are connected to the machine{' '}
      <strong>{machine.value}</strong>. For those of another machine, run{' '}
      <code>keyspan console</code> there.
    </Notice>
  );
