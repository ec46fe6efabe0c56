import static org.junit.jupiter.api.Assertions.fail;
import static org.junit.jupiter.api.Assumptions.abort;

import keyspan.junit.Fault;
import keyspan.junit.Keyspan;
import keyspan.junit.KeyspanTest;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Disabled;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;

/** Each of these classes has a fault that none of its tests fires. */
@KeyspanTest({"--hsms", "1"})
abstract class ClassFaults {
  @BeforeAll
  static void injects(Keyspan keyspan) {
    keyspan.fault(Fault.action("kms:Sign").drop());
  }

  @Test
  void passes() {}
}

class ClassFaultUnused extends ClassFaults {}

class ClassFaultWithFailure extends ClassFaults {
  @Nested
  class Inner {
    @Test
    void fails() {
      fail("its own error");
    }
  }
}

class ClassFaultWithAssumption extends ClassFaults {
  @Test
  void isSkipped() {
    abort();
  }
}

class ClassFaultWithDisabledTest extends ClassFaults {
  @Test
  @Disabled
  void isSkipped() {}
}
