"""An S3 bucket in moto on loopback, which verifies signatures and permissions.

Needs the Python of tests/e2e/with_moto.sh.
"""

import contextlib
import json
import os
import pathlib
import sys

import boto3
import botocore.config

from .check import eventually
from .network import attempt, free_ports
from .process import Process

REGION = "eu-west-1"
# The permissions that docs/operators/backup.md lists.
ACTIONS = ["s3:ListBucket", "s3:ListBucketMultipartUploads", "s3:PutObject", "s3:GetObject", "s3:DeleteObject",
           "s3:AbortMultipartUpload"]


class Bucket:
    """Starts moto with the bucket `name` and a user who may back up to it. `client` is boto3's, for an administrator.

    It also replaces the AWS settings in this process's environment, so that nothing that it starts looks for credentials or
    endpoints elsewhere. Give `variables` to programs that do not inherit the environment.
    """

    def __init__(self, folder, name="backups", port=None):
        self.name, self.port = name, port or free_ports(1)[0]
        self.endpoint = f"http://127.0.0.1:{self.port}"
        self.variables = {"AWS_ENDPOINT_URL": self.endpoint, "AWS_EC2_METADATA_DISABLED": "true",
                          "AWS_EC2_METADATA_SERVICE_ENDPOINT": self.endpoint, "AWS_CONFIG_FILE": os.devnull,
                          "AWS_SHARED_CREDENTIALS_FILE": os.devnull}
        for variable in list(os.environ):
            if variable.startswith(("AWS_", "ECS_")) or variable.lower().endswith("_proxy"):
                del os.environ[variable]
        os.environ.update(self.variables)
        command = [sys.executable, "-m", "moto.server", "-H", "127.0.0.1", "-p", str(self.port)]
        self.moto = Process("moto", command, pathlib.Path(folder, "moto.log"))
        eventually("moto answers", lambda: self._verify_signatures(False), 60, interval=0.1)
        self.client = self.service("s3", "setup", "setup")
        self.client.create_bucket(Bucket=name, CreateBucketConfiguration={"LocationConstraint": REGION})
        self.client = self.service("s3", *self.add_user("administrator", ["*"]))
        self.access_key_id, self.secret_access_key = self.add_user("backups", ACTIONS)

    def service(self, name, access_key_id, secret_access_key):
        options = botocore.config.Config(s3={"addressing_style": "path"}, request_checksum_calculation="when_required")
        return boto3.client(name, REGION, endpoint_url=self.endpoint, aws_access_key_id=access_key_id,
                            aws_secret_access_key=secret_access_key, config=options)

    def _verify_signatures(self, enabled):
        reply = attempt("127.0.0.1", "POST", "/moto-api/reset-auth", "0" if enabled else "inf", {"Content-Type": "text/plain"},
                        port=self.port)
        return reply.status == 200

    @contextlib.contextmanager
    def unverified(self):
        """Any request is accepted meanwhile."""
        assert self._verify_signatures(False)
        yield
        assert self._verify_signatures(True)

    def add_user(self, name, actions):
        """Returns the access key ID and the secret access key."""
        policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": actions, "Resource": "*"}]}
        with self.unverified():
            iam = self.service("iam", "setup", "setup")
            iam.create_user(UserName=name)
            iam.put_user_policy(UserName=name, PolicyName=name, PolicyDocument=json.dumps(policy))
            key = iam.create_access_key(UserName=name)["AccessKey"]
        return key["AccessKeyId"], key["SecretAccessKey"]

    def settings(self, **others):
        """The value of the configuration key snapshot_s3."""
        return {"bucket": self.name, "region": REGION, "endpoint": self.endpoint, "access_key_id": self.access_key_id,
                "secret_access_key": self.secret_access_key, **others}

    def keys(self, prefix=""):
        """Sorted."""
        pages = self.client.get_paginator("list_objects_v2").paginate(Bucket=self.name, Prefix=prefix)
        return [row["Key"] for page in pages for row in page.get("Contents", [])]

    def uploads(self):
        """The keys of unfinished multipart uploads."""
        return [row["Key"] for row in self.client.list_multipart_uploads(Bucket=self.name).get("Uploads", [])]

    def read(self, key):
        return self.client.get_object(Bucket=self.name, Key=key)["Body"].read()

    def write(self, key, content):
        self.client.put_object(Bucket=self.name, Key=key, Body=content)
