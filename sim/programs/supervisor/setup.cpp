// See setup.h.
#include "setup.h"

#include <arpa/inet.h>

static void readOption(const string &name, const Value &value) {
  if (value.tag == Value::Nothing) return;
  if (name == "groups") {
    for (const Value &group : value.list) setup.groups.push_back(group.integer());
    return;
  }
  if (name == "pollingPlaces") {
    for (const Value &place : value.list) {
      setup.pollingPlaces.push_back({place[0].text, place[1].integer()});
      if (place.list.size() > 2 && place[2].integer()) setup.timedPlaces.push_back(setup.pollingPlaces.back());
    }
    return;
  }
  if (name == "gid") setup.gid = value.integer();
  else if (name == "readOnlyRoot") setup.isRootReadOnly = value.integer();
  else if (name == "readOnlyTargets") setup.readOnlyTargets = value.texts();
  else if (name == "keepsFiles") setup.keepsFiles = value.integer();
  else if (name == "adoptedPaths") setup.adoptedPaths = value.texts();
  else if (name == "binds") setup.binds = value.list;
  else if (name == "files") setup.files = value.list;
  else if (name == "sdkFiles") setup.sdkFiles = value.texts();
  else if (name == "hiddenLibrary") setup.hiddenLibrary = value.texts();
  else if (name == "owners") setup.owners = value.list;
  else if (name == "uptimeMs") setup.uptime = value.number * millisecond;
  else if (name == "computeSeconds") setup.computeMax = std::min<double>(value.number * second, never);
  else if (name == "memoryBytes") setup.memoryBytesMax = value.integer();
  else if (name == "memoryExcessBytes") setup.memoryExcessBytes = value.integer();
  else if (name == "hasInit") setup.hasInit = value.integer();
  else if (name == "fileBytes") setup.fileBytesMax = value.integer();
  else if (name == "threadsMax") setup.threadsMax = value.integer();
  else if (name == "stallOdds") setup.stallOdds = value.integer();
  else if (name == "cpus") setup.cpus = value.integer();
  else if (name == "allowsSurveys") setup.allowsSurveys = value.integer();
  else if (name == "stopFaultsPath") setup.stopFaultsPath = value.text;
  else if (name == "trace") setup.sendsTrace = value.integer();
  else if (name == "reportsFiles") setup.reportsFiles = value.integer();
  else if (name == "noNewPrivileges") setup.forbidsNewPrivileges = value.integer();
  else if (name == "capabilities") setup.capabilities = value.integer();
  else giveUp("can't run, because its supervisor has no option " + name);
}

void readSetup(const Value &message) {
  setup.seed = message[0].integer();
  setup.image = message[1].text;
  setup.command = message[2].texts();
  setup.environment = message[3].texts();
  setup.workingFolder = "/" + message[4].text;
  setup.mountTargets = message[5].texts();
  setup.hostname = message[6].text.substr(0, HOST_NAME_MAX);
  setup.ip = inet_addr(message[7].text.c_str());
  setup.uid = message[8].integer();
  for (const Value &option : message[9].list) readOption(option[0].text, option[1]);
}
