explain:
  gluetun:
    - '8000/tcp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
    - vpn-gluetun-8080 at host:8080
    - vpn-gluetun-8388 at host:8388
    - vpn-gluetun-8388 at host:8388/udp
    - vpn-gluetun-8888 at host:8888
    - vpn-gluetun-9696 at host:9696
  prowlarr:
    - vpn-prowlarr at host:9696
  qbittorrent:
    - '6881/tcp 6881/udp skipped: not published on the host by gluetun, whose network it uses; publish it there: -p 6881:6881 for gluetun; or set SERVICE_INTERNAL=true'
    - vpn-qbittorrent at host:8080
dns:
  vpn-gluetun-8080:
    - 'host:8080: qbittorrent:8080'
  vpn-gluetun-8388:
    - 'host:8388: gluetun:8388'
  vpn-gluetun-8888:
    - 'host:8888: gluetun:8888'
  vpn-gluetun-9696:
    - 'host:9696: prowlarr:9696'
  vpn-prowlarr:
    - 'host:9696: prowlarr:9696'
  vpn-qbittorrent:
    - 'host:8080: qbittorrent:8080'
