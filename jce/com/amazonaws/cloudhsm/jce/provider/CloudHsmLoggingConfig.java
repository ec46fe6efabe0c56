package com.amazonaws.cloudhsm.jce.provider;

import java.util.HashMap;
import java.util.Map;

/** Where and how much the provider logs. */
public class CloudHsmLoggingConfig {
  /** The values by their keys in a configuration file. */
  final Map<String, String> settings;

  CloudHsmLoggingConfig(Map<String, String> settings) {
    this.settings = new HashMap<>(settings);
  }

  public static CloudHsmLoggingConfigBuilder builder() {
    return new CloudHsmLoggingConfigBuilder();
  }
}
