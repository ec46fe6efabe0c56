import type { ComponentType } from 'preact';
import { AccessPage } from './access/access-page.js';
import { AuditPage } from './audit/audit-page.js';
import { ClockPage } from './clock/clock-page.js';
import { ClusterPage } from './cluster/cluster-page.js';
import { InitializationPage } from './initialization/initialization-page.js';
import { KeyStoresPage } from './key-stores/key-stores-page.js';
import { KeysPage } from './keys/keys-page.js';
import { ObjectsPage } from './objects/objects-page.js';

interface PageEntry {
  /** the page's address is `#/<path>` */
  readonly path: string;
  readonly title: string;
  /** an SVG path, drawn as an outline in a square of 16 units */
  readonly icon: string;
  readonly component: ComponentType;
}

/** The pages, in the order of the navigation. The first is the start page. */
export const PAGES: readonly [PageEntry, ...PageEntry[]] = [
  {
    path: 'cluster',
    title: 'Cluster',
    icon: 'M2 2.5h12v4.5H2zM2 9h12v4.5H2zM4.5 4.75h.5M4.5 11.25h.5',
    component: ClusterPage,
  },
  {
    path: 'initialization',
    title: 'Initialization',
    icon: 'M2 4l1.2 1.2L5.5 3M2 9l1.2 1.2L5.5 8M8 4h6M8 9h6M8 13.5h6M3 13.5h1',
    component: InitializationPage,
  },
  {
    path: 'keys',
    title: 'Keys',
    icon: 'M8 11a3 3 0 1 1-6 0a3 3 0 0 1 6 0zM7.2 8.8L13.5 2.5M11.5 4.5l2 2',
    component: KeysPage,
  },
  {
    path: 'access',
    title: 'Access',
    icon: 'M8 1.8l5.2 2v4c0 3-2.2 5.3-5.2 6.4c-3-1.1-5.2-3.4-5.2-6.4v-4zM6 8l1.5 1.5L10 6.5',
    component: AccessPage,
  },
  {
    path: 'key-stores',
    title: 'Key stores',
    icon: 'M2 2.5h12v10H2zM4 12.5V14M12 12.5V14M10 7.5a2 2 0 1 1-4 0a2 2 0 0 1 4 0z',
    component: KeyStoresPage,
  },
  {
    path: 'objects',
    title: 'S3 objects',
    icon: 'M13.5 4a5.5 2 0 1 1-11 0a5.5 2 0 0 1 11 0zM2.5 4L4 12.5a4 1.5 0 0 0 8 0L13.5 4',
    component: ObjectsPage,
  },
  {
    path: 'audit',
    title: 'Audit log',
    icon: 'M3 1.8h10v12.4H3zM5.5 5h5M5.5 8h5M5.5 11h3',
    component: AuditPage,
  },
  {
    path: 'clock',
    title: 'Clock',
    icon: 'M14 8A6 6 0 1 1 2 8a6 6 0 0 1 12 0zM8 4.5V8l2.5 1.5',
    component: ClockPage,
  },
];
