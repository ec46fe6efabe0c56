package com.amazonaws.cloudhsm.jce.provider;

import java.util.Objects;

/** Builds a {@link CloudHsmServer}. */
public class CloudHsmServerBuilder {
  private static final int DEFAULT_PORT = 2223;

  private String hostIp;
  private Integer port;

  public CloudHsmServerBuilder withHostIP(String hostIp) {
    this.hostIp = hostIp;
    return this;
  }

  public CloudHsmServerBuilder withPort(Integer port) {
    this.port = port;
    return this;
  }

  public CloudHsmServer build() {
    Objects.requireNonNull(hostIp, "A server needs withHostIP");
    return new CloudHsmServer(hostIp, port == null ? DEFAULT_PORT : port);
  }
}
