/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `ringmq_about` (
  `id` int(11) NOT NULL,
  `version` int(11) NOT NULL,
  `clock_ms` bigint(20) NOT NULL,
  PRIMARY KEY (`id`)
) ENGINE=InnoDB DEFAULT CHARSET=latin1 COLLATE=latin1_swedish_ci;
/*!40101 SET character_set_client = @saved_cs_client */;
INSERT INTO `ringmq_about` VALUES
(1,2,1798351288965);
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `ringmq_flows` (
  `id` bigint(20) NOT NULL,
  `root_id` bigint(20) NOT NULL,
  `parent_id` bigint(20) DEFAULT NULL,
  `runs_anyway` tinyint(1) NOT NULL,
  `state` enum('open','buried','finished') CHARACTER SET ascii COLLATE ascii_general_ci NOT NULL DEFAULT 'open',
  PRIMARY KEY (`id`),
  KEY `by_parent` (`parent_id`,`state`),
  KEY `by_state` (`state`,`root_id`)
) ENGINE=InnoDB DEFAULT CHARSET=latin1 COLLATE=latin1_swedish_ci ROW_FORMAT=DYNAMIC;
/*!40101 SET character_set_client = @saved_cs_client */;
INSERT INTO `ringmq_flows` VALUES
(11,13,13,0,'finished'),
(12,13,13,0,'open'),
(13,13,NULL,0,'open'),
(14,16,16,0,'buried'),
(15,16,16,0,'open'),
(16,16,NULL,0,'open'),
(17,19,19,1,'finished'),
(18,19,19,1,'open'),
(19,19,NULL,1,'open');
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `ringmq_jobs` (
  `id` bigint(20) NOT NULL AUTO_INCREMENT,
  `topic` varbinary(600) NOT NULL,
  `state` enum('delayed','ready','reserved','buried','blocked') CHARACTER SET ascii COLLATE ascii_general_ci NOT NULL,
  `sort_key` bigint(20) NOT NULL,
  `priority` int(10) unsigned NOT NULL,
  `attempts` int(10) unsigned NOT NULL DEFAULT 0,
  `ttr_ms` bigint(20) NOT NULL,
  `wait_ms` bigint(20) NOT NULL,
  `token` varbinary(200) DEFAULT NULL,
  `body` longblob NOT NULL,
  `body_rest` longblob DEFAULT NULL,
  `crashes` int(10) unsigned NOT NULL DEFAULT 0,
  `unique_id` varbinary(255) DEFAULT NULL,
  `kind` enum('kept','root','child','orphan') CHARACTER SET ascii COLLATE ascii_general_ci DEFAULT NULL,
  `keep_ms` bigint(20) DEFAULT NULL,
  `is_run` tinyint(1) DEFAULT NULL,
  `last_error` varbinary(256) DEFAULT NULL,
  `progress` varbinary(1024) DEFAULT NULL,
  PRIMARY KEY (`id`),
  UNIQUE KEY `by_unique_id` (`topic`,`unique_id`),
  KEY `in_order` (`topic`,`state`,`sort_key`,`id`)
) ENGINE=InnoDB AUTO_INCREMENT=20 DEFAULT CHARSET=latin1 COLLATE=latin1_swedish_ci ROW_FORMAT=DYNAMIC;
/*!40101 SET character_set_client = @saved_cs_client */;
INSERT INTO `ringmq_jobs` VALUES
(1,0x6D61696C,'reserved',1798437681880,5,1,86400000,86400000,0x6D61696C2F776F726B65722D31,0x726573657276656400FF0D0A27,NULL,0,0x6F776E2D7265736572766564,NULL,NULL,NULL,NULL,NULL),
(2,0x6D61696C,'buried',0,7,1,86400000,0,NULL,0x62757269656400FF0D0A27,NULL,0,0x6F776E2D627572696564,NULL,NULL,NULL,NULL,NULL),
(3,0x6D61696C,'delayed',1798437682950,4294967295,1,86400000,86400000,NULL,0x72656C656173656400FF0D0A27,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL),
(4,0x6D61696C,'ready',1024,1024,0,86400000,0,NULL,0x726561647900FF0D0A27,NULL,0,0x6F776E2D72656164792DC3BC,NULL,NULL,NULL,NULL,NULL),
(5,0x6D61696C,'ready',0,0,0,86400000,0,NULL,0x757267656E7400FF0D0A27,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL),
(6,0x6D61696C,'delayed',1798437683352,9,0,86400000,86400000,NULL,0x64656C6179656400FF0D0A27,NULL,0,0x6F776E2D64656C61796564,NULL,NULL,NULL,NULL,NULL),
(10,0x4772C3B6C39F652D726573756C7473,'delayed',1798437689301,7,1,86400000,86400000,NULL,0x72657472696564,NULL,0,0x72657472696564,'kept',604800000,NULL,0x62757379,NULL),
(12,0x4772C3B6C39F652D6F70656E2D7061727473,'ready',7,7,0,86400000,0,NULL,0x7365636F6E64,NULL,0,NULL,'child',0,NULL,NULL,NULL),
(13,0x4772C3B6C39F652D6F70656E,'blocked',1798351289428,7,0,86400000,0,NULL,0x726F6F74,NULL,0,NULL,'root',604800000,NULL,NULL,NULL),
(14,0x4772C3B6C39F652D6661696C65642D7061727473,'buried',0,7,1,86400000,0,NULL,0x6669727374,NULL,0,NULL,'child',0,NULL,0x6E6F2070617065723A20C3BC,NULL),
(15,0x4772C3B6C39F652D6661696C65642D7061727473,'ready',7,7,0,86400000,0,NULL,0x7365636F6E64,NULL,0,NULL,'child',0,NULL,NULL,NULL),
(16,0x4772C3B6C39F652D6661696C6564,'blocked',1798351290562,7,0,86400000,0,NULL,0x726F6F74,NULL,0,NULL,'root',604800000,NULL,NULL,NULL),
(18,0x4772C3B6C39F652D746F6C6572616E742D7061727473,'ready',7,7,0,86400000,0,NULL,0x7365636F6E64,NULL,0,NULL,'child',0,NULL,NULL,NULL),
(19,0x4772C3B6C39F652D746F6C6572616E74,'blocked',1798351291466,7,0,86400000,0,NULL,0x726F6F74,NULL,0,NULL,'root',604800000,NULL,NULL,NULL);
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `ringmq_results` (
  `id` bigint(20) NOT NULL,
  `topic` varbinary(600) NOT NULL,
  `unique_id` varbinary(255) DEFAULT NULL,
  `outcome` enum('done','failed','cancelled') CHARACTER SET ascii COLLATE ascii_general_ci NOT NULL,
  `result` mediumblob DEFAULT NULL,
  `is_dropped` tinyint(1) NOT NULL,
  `last_error` varbinary(256) DEFAULT NULL,
  `bytes` int(11) NOT NULL,
  `kept_until_ms` bigint(20) NOT NULL,
  `expires_ms` bigint(20) DEFAULT NULL,
  `released_ms` bigint(20) DEFAULT NULL,
  PRIMARY KEY (`id`),
  KEY `by_expiry` (`expires_ms`),
  KEY `by_age` (`released_ms`),
  KEY `by_unique_id` (`unique_id`,`topic`)
) ENGINE=InnoDB DEFAULT CHARSET=latin1 COLLATE=latin1_swedish_ci ROW_FORMAT=DYNAMIC;
/*!40101 SET character_set_client = @saved_cs_client */;
INSERT INTO `ringmq_results` VALUES
(8,0x4772C3B6C39F652D726573756C7473,0x646F6E65,'done',0x00FF0D0A27,0,NULL,5,1798956086060,1798956086060,1798351286060),
(9,0x4772C3B6C39F652D726573756C7473,0x6272696566,'done',NULL,1,NULL,0,1798437688589,1798437688589,1798351288589),
(11,0x4772C3B6C39F652D6F70656E2D7061727473,NULL,'done',0x6F6E65,0,NULL,3,1798351290320,NULL,NULL),
(17,0x4772C3B6C39F652D746F6C6572616E742D7061727473,NULL,'failed',NULL,0,0x6E6F2070617065723A20C3BC,0,1798351292251,NULL,NULL);
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `ringmq_schedules` (
  `name` varbinary(200) NOT NULL,
  `topic` varbinary(600) NOT NULL,
  `rule` varbinary(800) NOT NULL,
  `due_ms` bigint(20) NOT NULL,
  `utc_offset_ms` bigint(20) NOT NULL,
  `since_ms` bigint(20) NOT NULL,
  `last_run` bigint(20) NOT NULL,
  `dropped_ticks` bigint(20) NOT NULL,
  `priority` int(10) unsigned NOT NULL,
  `ttr_ms` bigint(20) NOT NULL,
  `keep_ms` bigint(20) DEFAULT NULL,
  `body` longblob NOT NULL,
  `body_rest` longblob DEFAULT NULL,
  PRIMARY KEY (`name`),
  KEY `by_due` (`topic`,`due_ms`),
  KEY `by_since` (`topic`,`since_ms`)
) ENGINE=InnoDB DEFAULT CHARSET=latin1 COLLATE=latin1_swedish_ci ROW_FORMAT=DYNAMIC;
/*!40101 SET character_set_client = @saved_cs_client */;
INSERT INTO `ringmq_schedules` VALUES
(0x4772C3B6C39F652D686F75726C79,0x4772C3B6C39F652D737765657073,0x30202A202A202A202A7C417369612F4B6F6C6B6174617C307C307C36303030307C6F6E63657C736B6970,1798353000000,19800000,1798351284938,0,0,7,86400000,604800000,0x7377656570,NULL);
/*!40101 SET @saved_cs_client     = @@character_set_client */;
/*!40101 SET character_set_client = utf8mb4 */;
CREATE TABLE `ringmq_totals` (
  `slot` int(11) NOT NULL,
  `results` bigint(20) NOT NULL,
  `bytes` bigint(20) NOT NULL,
  PRIMARY KEY (`slot`)
) ENGINE=InnoDB DEFAULT CHARSET=latin1 COLLATE=latin1_swedish_ci ROW_FORMAT=DYNAMIC;
/*!40101 SET character_set_client = @saved_cs_client */;
INSERT INTO `ringmq_totals` VALUES
(1,0,0),
(8,1,5),
(9,1,0),
(11,0,3);
