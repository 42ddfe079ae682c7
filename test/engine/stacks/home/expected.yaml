explain:
  homeassistant:
    - 'skipped: no exposed or published ports; set SERVICE_PORT to the port it listens on'
  mosquitto:
    - home-mosquitto-1883 at host:1883
    - home-mosquitto-9001 at host:9001
  node-exporter:
    - home-node-exporter at host:9100
  pihole:
    - '67/udp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
    - home-pihole-53 at host:53
    - home-pihole-53 at host:53/udp
    - home-pihole-80 at host:8053
  zigbee2mqtt:
    - home-zigbee2mqtt at host:8080
dns:
  home-mosquitto-1883:
    - 'host:1883: eclipse-mosquitto:1883'
  home-mosquitto-9001:
    - 'host:9001: eclipse-mosquitto:9001'
  home-node-exporter:
    - 'host:9100: node-exporter:9100'
  home-pihole-53:
    - 'host:53: pihole:53'
  home-pihole-80:
    - 'host:8053: pihole:80'
  home-zigbee2mqtt:
    - 'host:8080: zigbee2mqtt:8080'
