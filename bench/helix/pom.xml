<!-- The libraries of HelixLoad.java. bench/placement.py copies them into the build folder. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>witan</groupId>
    <artifactId>parent</artifactId>
    <version>1</version>
    <relativePath>../../tests/support/foreign</relativePath>
  </parent>
  <artifactId>helix-load</artifactId>
  <dependencies>
    <dependency>
      <groupId>org.apache.helix</groupId>
      <artifactId>helix-core</artifactId>
      <version>2.0.1</version>
    </dependency>
  </dependencies>
</project>
