# Three machines over etcd, behind HAProxy. docs/guides/several-machines.md has the commands that start them.
name: keyspan-machines

x-etcd: &etcd
  image: quay.io/coreos/etcd:v3.5.37
  command: [etcd]
  restart: unless-stopped

x-etcd-settings: &etcd-settings
  ETCD_DATA_DIR: /data
  ETCD_INITIAL_CLUSTER: a=http://etcd-a:2380,b=http://etcd-b:2380,c=http://etcd-c:2380
  ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
  ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379

x-keyspan: &keyspan
  image: keyspan
  # the image is built by container/compose.yaml, and is in no registry
  pull_policy: never
  entrypoint:
    - /opt/keyspan/container/machine-entry
  environment:
    KEYSPAN_ACCESS_KEY_ID: AKIDTEAM
    KEYSPAN_SECRET_ACCESS_KEY: change-me
  depends_on: [etcd-a, etcd-b, etcd-c]
  restart: unless-stopped
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']

services:
  etcd-a:
    <<: *etcd
    environment:
      <<: *etcd-settings
      ETCD_NAME: a
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd-a:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd-a:2379
    volumes: ['etcd-a:/data']
  etcd-b:
    <<: *etcd
    environment:
      <<: *etcd-settings
      ETCD_NAME: b
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd-b:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd-b:2379
    volumes: ['etcd-b:/data']
  etcd-c:
    <<: *etcd
    environment:
      <<: *etcd-settings
      ETCD_NAME: c
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd-c:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd-c:2379
    volumes: ['etcd-c:/data']

  keyspan-a:
    <<: *keyspan
    command: >-
      first a --zone a --advertise keyspan-a
      --store etcd://etcd-a:2379,etcd-b:2379,etcd-c:2379
    volumes: ['keyspan-a:/data', 'shared:/shared']
  keyspan-b:
    <<: *keyspan
    command: >-
      further b --zone b --advertise keyspan-b
      --store etcd://etcd-a:2379,etcd-b:2379,etcd-c:2379
    volumes: ['keyspan-b:/data', 'shared:/shared']
  keyspan-c:
    <<: *keyspan
    command: >-
      further c --zone c --advertise keyspan-c
      --store etcd://etcd-a:2379,etcd-b:2379,etcd-c:2379
    volumes: ['keyspan-c:/data', 'shared:/shared']

  balancer:
    image: docker.io/library/haproxy:3.4
    restart: unless-stopped
    ports: ['127.0.0.1:4599:4599']
    volumes: ['./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro']

volumes:
  etcd-a:
  etcd-b:
  etcd-c:
  keyspan-a:
  keyspan-b:
  keyspan-c:
  shared:
