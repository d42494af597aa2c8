<!-- The libraries of HelixLoad.java. bench/placement.py copies them into the build folder. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>witan</groupId>
  <artifactId>helix-load</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>org.apache.helix</groupId>
      <artifactId>helix-core</artifactId>
      <version>1.4.3</version>
    </dependency>
  </dependencies>
</project>
