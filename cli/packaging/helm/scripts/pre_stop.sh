#!/bin/sh
# Kubernetes stops a pod while it is still taking the pod out of the Services, so new connections arrive for a moment.
sleep 5
# After a request for its health route, the S3 gateway gives notice of its stop, and so moves the clients that keep a connection.
timeout 3 wget -q -Y off -O /dev/null http://127.0.0.1:3900/_shoal/health || true
