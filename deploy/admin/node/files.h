/* Checks the files that the configuration names, with the rights of the node's user (base/user.h), and
 * prints findings. */
#pragma once

#include "common/config/config.h"

void files_check_data_path(const struct config *config);
void files_check_configuration(const struct config *config);
void files_check_keys(const struct config *config);
void files_check_certificate(const struct config *config);
/* Whether the certificate names this node. files_check_certificate must have run. */
void files_check_identity(const struct config *config);
