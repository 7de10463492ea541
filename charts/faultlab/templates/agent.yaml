apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: faultlab-agent
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "faultlab.labels" (list . "faultlab-agent") | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "faultlab.selector" "faultlab-agent" | nindent 6 }}
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 1
  template:
    metadata:
      labels:
        {{- include "faultlab.labels" (list . "faultlab-agent") | nindent 8 }}
        {{- with .Values.agent.podLabels }}
        {{- include "faultlab.strings" . | nindent 8 }}
        {{- end }}
      {{- with .Values.agent.podAnnotations }}
      annotations:
        {{- include "faultlab.strings" . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: faultlab-agent
      enableServiceLinks: false
      terminationGracePeriodSeconds: 10
      # It enters the network namespaces of the node's containers, and is there when the node's own network is all
      # that works.
      hostNetwork: true
      hostPID: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.agent.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      containers:
        - name: agent
          image: {{ include "faultlab.image" . }}
          imagePullPolicy: {{ include "faultlab.pullPolicy" . }}
          command: [faultlab-agent, --at-end, ask, --node, $(NODE_NAME)]
          env:
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            {{- if (.Values.nodeFaults).enabled }}
            - name: FAULTLAB_NODE_FAULTS
              value: "true"
            {{- end }}
          ports:
            - name: http
              containerPort: 7010
              protocol: TCP
          readinessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          {{- with .Values.agent.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            privileged: true
            runAsUser: 0
            runAsGroup: 0
            runAsNonRoot: false
            readOnlyRootFilesystem: true
          volumeMounts:
            - name: agent-key
              mountPath: /etc/faultlab/agent
              readOnly: true
            - name: runtime
              mountPath: /run/containerd
              readOnly: true
      volumes:
        # The operator makes it at its first start; until then this pod waits.
        - name: agent-key
          secret:
            secretName: faultlab-agent
        - name: runtime
          hostPath:
            path: {{ .Values.agent.runtimeRoot }}
            type: DirectoryOrCreate  # CRI-O and Docker have none: there the agent goes by cgroups.
      {{- with .Values.agent.nodeSelector }}
      nodeSelector:
        {{- include "faultlab.strings" . | nindent 8 }}
      {{- end }}
      {{- with .Values.agent.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.agent.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
