# Runs backends.py, which prepare.sh puts into the ConfigMap.
apiVersion: apps/v1
kind: Deployment
metadata: {name: recipes}
spec:
  selector:
    matchLabels: {app: recipes}
  template:
    metadata:
      labels: {app: recipes}
    spec:
      containers:
        - name: backends
          image: docker.io/library/python:3.15-alpine
          command: [python3, backends.py, 0.0.0.0]
          workingDir: /recipes
          volumeMounts: [{name: files, mountPath: /recipes}]
          readinessProbe:
            tcpSocket: {port: 3106}
      volumes:
        - name: files
          projected:
            sources:
              - configMap: {name: recipes}
              - secret: {name: example-tls}
