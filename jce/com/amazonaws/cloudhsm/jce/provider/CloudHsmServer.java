package com.amazonaws.cloudhsm.jce.provider;

/** The address of an HSM. */
public class CloudHsmServer {
  final String hostIp;
  final int port;

  CloudHsmServer(String hostIp, int port) {
    this.hostIp = hostIp;
    this.port = port;
  }

  public static CloudHsmServerBuilder builder() {
    return new CloudHsmServerBuilder();
  }
}
