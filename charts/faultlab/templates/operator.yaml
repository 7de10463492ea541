apiVersion: apps/v1
kind: Deployment
metadata:
  name: faultlab-operator
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "faultlab.labels" (list . "faultlab-operator") | nindent 4 }}
spec:
  replicas: 1
  # One at a time: the volume is one pod's, and so is the leader's lock.
  strategy:
    type: Recreate
  selector:
    matchLabels:
      {{- include "faultlab.selector" "faultlab-operator" | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "faultlab.labels" (list . "faultlab-operator") | nindent 8 }}
        {{- with .Values.operator.podLabels }}
        {{- include "faultlab.strings" . | nindent 8 }}
        {{- end }}
      {{- with .Values.operator.podAnnotations }}
      annotations:
        {{- include "faultlab.strings" . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: faultlab-operator
      enableServiceLinks: false
      terminationGracePeriodSeconds: 5
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.operator.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: operator
          image: {{ include "faultlab.image" . }}
          imagePullPolicy: {{ include "faultlab.pullPolicy" . }}
          command: [faultlab-operator]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # The same pod's next container goes on holding the leader's lock.
            - name: POD_UID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.uid
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: FAULTLAB_WORLD
              value: kubernetes
            - name: FAULTLAB_IMAGE
              value: {{ include "faultlab.image" . }}
            {{- with get (.Values.operator.podAnnotations | default dict) "faultlab.dev/image-id" }}
            # Tells builds of one tag apart. When it changes, the operator restarts the pods that run the lab's image.
            - name: FAULTLAB_IMAGE_ID
              value: {{ include "faultlab.text" . | quote }}
            {{- end }}
            - name: FAULTLAB_IMAGE_PULL_POLICY
              value: {{ include "faultlab.pullPolicy" . }}
            {{- with (.Values.loads | default dict).scheduling }}
            - name: FAULTLAB_LOAD_SCHEDULING
              value: {{ toJson . | quote }}
            {{- end }}
            - name: FAULTLAB_NAMESPACES
              value: {{ join "," .Values.operator.watchNamespaces | quote }}
            {{- if (.Values.nodeFaults).enabled }}
            - name: FAULTLAB_NODE_FAULTS
              value: "true"
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            {{- end }}
            - name: FAULTLAB_DATA_DIR
              value: /data
            - name: FAULTLAB_HTTP_PORT
              value: "8080"
            - name: FAULTLAB_LOCUST_PORT
              value: "8089"
            - name: FAULTLAB_PAGES_URL
              value: {{ .Values.pages.url | quote }}
            - name: FAULTLAB_LOCUST_URL
              value: {{ .Values.pages.locustURL | quote }}
            - name: FAULTLAB_KEEP_RUNS
              value: {{ .Values.artifacts.keep.runs | quote }}
            - name: FAULTLAB_KEEP_BYTES
              value: {{ include "faultlab.text" .Values.artifacts.keep.bytes | quote }}
            - name: FAULTLAB_KEEP_AGE
              value: {{ .Values.artifacts.keep.age | quote }}
          ports:
            - name: http
              containerPort: 8080
              protocol: TCP
            - name: locust
              containerPort: 8089
              protocol: TCP
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
          {{- with .Values.operator.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            capabilities:
              drop: [ALL]
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - name: data
              mountPath: /data
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: data
          {{- if .Values.artifacts.persistence.enabled }}
          persistentVolumeClaim:
            claimName: faultlab-artifacts
          {{- else }}
          emptyDir:
            sizeLimit: {{ include "faultlab.text" .Values.artifacts.persistence.size }}
          {{- end }}
        - name: tmp
          emptyDir: {}
      {{- with .Values.operator.nodeSelector }}
      nodeSelector:
        {{- include "faultlab.strings" . | nindent 8 }}
      {{- end }}
      {{- with .Values.operator.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.operator.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
