"""Validates a task definition on standard input against botocore's model of RegisterTaskDefinition.

The program prints one line per error. It reads only the model and sends no request.
"""
import json
import sys

from botocore.session import Session
from botocore.validate import ParamValidator


def enum_errors(value, shape, path):
    """Yields invalid enumeration values, which ParamValidator does not check."""
    if shape.type_name == "structure":
        for name, member in value.items():
            yield from enum_errors(member, shape.members[name], f"{path}.{name}")
    elif shape.type_name == "list":
        for index, item in enumerate(value):
            yield from enum_errors(item, shape.member, f"{path}[{index}]")
    elif shape.type_name == "string" and shape.enum and value not in shape.enum:
        yield f"{path}: {value} is not one of {', '.join(shape.enum)}"


definition = json.load(sys.stdin)
request = Session().get_service_model("ecs").operation_model("RegisterTaskDefinition").input_shape
report = ParamValidator().validate(definition, request)
print(report.generate_report() if report.has_errors() else "\n".join(enum_errors(definition, request, "")))
