<!-- The libraries of Worker.java. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>witan</groupId>
    <artifactId>parent</artifactId>
    <version>1</version>
    <relativePath>../../support/foreign</relativePath>
  </parent>
  <artifactId>jetcd-program</artifactId>
  <dependencies>
    <dependency>
      <groupId>io.etcd</groupId>
      <artifactId>jetcd-core</artifactId>
      <version>0.8.7</version>
    </dependency>
  </dependencies>
</project>
