/* The method Alarm: what keeps this node from storing keys.
 *
 * | alarm   | is on                                                                                |
 * |---------|--------------------------------------------------------------------------------------|
 * | NOSPACE | while the disk is full, and after a client of etcd was refused, until it is disarmed |
 * | NOSPACE | while the quota is reached                                                           |
 * | CORRUPT | while a file is damaged                                                              |
 *
 * With etcd, a full store refuses writes until the alarm is disarmed. Here it accepts them as soon as it
 * has space. So disarming waits until it does, and fails if it does not. */
#pragma once

#include "httpd/http/request.h"

void alarm_serve(struct request *request);
